package action

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

func update(r Request) (*Dialog, error) {
	project, cloud, _ := strings.Cut(r.Object, "/")
	path := "/v2/projects/" + url.PathEscape(project) + "/logical-clouds/" + url.PathEscape(cloud)
	var status wire.LogicalCloudStatus
	if err := r.Invoke(http.MethodGet, path+"/status", nil, &status); err != nil {
		return nil, err
	}
	d := &Dialog{
		Title: "Update " + r.Object, Button: "Update cloud", Seen: fmt.Sprint(status.Revision, status.PendingChanges),
		Text: "The cloud is applied to its clusters again. Denied and failed certificates are requested again.",
		run:  func(url.Values) error { return r.Invoke(http.MethodPost, path+"/update", nil, nil) },
	}
	if n := len(status.PendingChanges); n > 0 {
		d.Danger = &Danger{
			Title: "This also applies " + format.Plural(n, "pending change"), Name: cloud, Button: d.Button,
			Text: "Removing a cluster from a cloud deletes its namespace there, with all workloads. keysteward clouds status lists the changes.",
		}
	}
	return d, nil
}
