package action

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

func updateDialog(r Request) (*Dialog, error) {
	project, cloud, _ := strings.Cut(r.Object, "/")
	path := "/v2/projects/" + url.PathEscape(project) + "/logical-clouds/" + url.PathEscape(cloud)
	var status wire.LogicalCloudStatus
	if err := r.Invoke(http.MethodGet, path+"/status", nil, &status); err != nil {
		return nil, err
	}
	if r.View.Cloud(project, cloud).GetDisputed() != nil {
		return nil, problem.New(problem.Disputed, "%s", restoreadvice.DisputedCloud(project, cloud))
	}
	d := &Dialog{
		Title: "Update " + r.Object, Button: "Update cloud", Seen: fmt.Sprint(status.Revision, status.PendingChanges),
		Text: "The cloud is applied to its clusters again. Denied and failed certificates are requested again.",
	}
	d.run = func(form url.Values) error {
		query := "?keepNamespace=true"
		switch {
		case len(d.Choices) == 0:
			query = ""
		case form.Get("choice") == choiceConfirmed:
			query = "?deleteNamespace=true"
		}
		return r.Invoke(http.MethodPost, path+"/update"+query, nil, nil)
	}
	if len(status.PendingChanges) == 0 {
		return d, nil
	}
	d.Danger = &Danger{
		Title:  "This also applies " + format.Plural(len(status.PendingChanges), "pending change"),
		Name:   cloud,
		Button: d.Button,
		Text:   "Users can gain or lose access. The cloud's page lists the changes.",
	}
	if left := referencesBeingLeft(status); len(left) > 0 {
		d.offerToKeep(r.View.Cloud(project, cloud), strings.Join(left, ", "))
	}
	return d, nil
}

// referencesBeingLeft returns the cluster references that the next update removes or changes, so
// that the cloud leaves their current Kubernetes cluster.
func referencesBeingLeft(status wire.LogicalCloudStatus) (names []string) {
	for _, change := range status.PendingChanges {
		if change.Kind == "reference" && change.Change != "added" {
			names = append(names, change.Name)
		}
	}
	return names
}

// offerToKeep lets the person choose what becomes of the namespace in the clusters that a cloud
// leaves.
func (d *Dialog) offerToKeep(k *fsmpb.LogicalCloud, left string) {
	d.Text += " " + d.Danger.Title + ", and the cloud leaves " + left + "."
	d.Choices = []Choice{
		{
			Value: "keep",
			Label: "Keep namespace " + k.GetNamespace(),
			Text:  "Users lose their access there. Workloads and volumes stay.",
		},
		{
			Value: choiceConfirmed, Label: "Delete namespace " + k.GetNamespace(), Disabled: k.GetKeepNamespace(),
			Text: "This happens only if Keysteward created the namespace, and no operator has asked to keep it.",
		},
	}
	d.Danger.Optional = true
	d.Danger.Title = "All its workloads and volumes in " + left + " are deleted"
	d.Danger.Text = "This cannot be undone."
	d.Danger.Button = "Update and delete"
}
