package page

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

const pageClouds = 25

type cloudList struct {
	// Columns are the clusters of the listed clouds, as PROVIDER/CLUSTER.
	Columns   []string
	Rows      []cloudRow
	Next      uint64
	Clusters  []clusterRow
	Suspended suspendedList
}

type cloudRow struct {
	Name, Path, Namespace, State string
	// Users are the users that the list names, and MoreUsers counts the others.
	Users     []listedUser
	MoreUsers int
	Changes   []wire.CloudChange
	Actions   []wire.CloudAction
	Cells     map[string][]cloudCell
	MayUpdate bool
	// Dispute says how to end the cloud's dispute, if it has one.
	Dispute string
	// Download is set if the cloud has one user, and is ready in all its clusters.
	Download *download
	// HasDownloads is set if the cloud has several users, and its page offers a kubeconfig.
	HasDownloads bool
}

// download is the link to a kubeconfig. It always names the user, because the API would otherwise
// answer with the private key of the cloud's first user.
type download struct{ Address, File, User, Cloud, Reference string }

// downloadOf returns the link for one cluster reference, or for all if that is empty.
func (r cloudRow) downloadOf(user, reference string) *download {
	d := &download{
		Address: r.Path, File: "kubeconfig-" + strings.ReplaceAll(r.Name, "/", "-") + "-" + user,
		User: user, Cloud: r.Name, Reference: reference,
	}
	if reference != "" {
		d.Address += "/cluster-references/" + reference
		d.File += "-" + reference
	}
	d.Address += "/kubeconfig?user=" + url.QueryEscape(user)
	d.File += ".yaml"
	return d
}

type cloudCell struct {
	wire.CloudClusterStatus

	Status statusLabel
	// Downloads has the kubeconfigs that are ready, by user.
	Downloads map[string]*download
}

type clusterRow struct {
	Name, Server, Version, Detail string
	Status                        statusLabel
	Expires                       time.Time
}

// cloudSteps names the step that is next, as `keysteward clouds status` does.
var cloudSteps = map[wire.CloudStep]statusLabel{
	wire.CloudStepInstantiate: {"off", "Not instantiated"},
	wire.CloudStepUpdate:      {"warn", "Needs update"},
	wire.CloudStepKey:         {"wait", "Waits for key"},
	wire.CloudStepRequest:     {"wait", "Waits for request"},
	wire.CloudStepApproval:    {"wait", "Waits for approval"},
	wire.CloudStepCertificate: {"wait", "Waits for certificate"},
	wire.CloudStepApply:       {"wait", "Applying"},
	wire.CloudStepReady:       {"", "Ready"},
	wire.CloudStepDenied:      {"bad", "Denied"},
	wire.CloudStepFailed:      {"bad", "Failed"},
	wire.CloudStepRemove:      {"wait", "Removing"},
	wire.CloudStepRemoved:     {"off", "Removed"},
}

func (v *viewRequest) clouds() (any, error) {
	skip, err := v.afterParam()
	if err != nil {
		return nil, err
	}
	text := searchtext.Parse(v.Param("q"))
	list := &cloudList{Clusters: v.clusterRows(), Suspended: v.suspendedPeople(text)}
	matches := uint64(0)
	for k := range v.state.AllClouds() {
		if !v.call.Caller.SeesProject(k.GetProject()) || !cloudMatches(k, text) {
			continue
		}
		matches++
		if matches <= skip {
			continue
		}
		if len(list.Rows) == pageClouds {
			list.Next = skip + pageClouds
			break
		}
		row, err := v.cloudRow(k)
		if err != nil {
			return nil, err
		}
		row.Users, row.MoreUsers = usersToList(k, text)
		list.Rows = append(list.Rows, row)
		list.Columns = slices.AppendSeq(list.Columns, maps.Keys(row.Cells))
	}
	slices.Sort(list.Columns)
	list.Columns = slices.Compact(list.Columns)
	return list, nil
}

func (v *viewRequest) cloudRow(k *fsmpb.LogicalCloud) (cloudRow, error) {
	project := k.GetProject()
	name := k.GetMetadata().GetName()
	row := cloudRow{
		Name:      project + "/" + name,
		Path:      "/v2/projects/" + project + "/logical-clouds/" + name,
		Namespace: k.GetNamespace(),
		Cells:     make(map[string][]cloudCell),
	}
	var s wire.LogicalCloudStatus
	if err := v.call.Invoke(http.MethodGet, row.Path+"/status?consistency=stale", nil, &s); err != nil {
		return row, err
	}
	row.State = string(s.State)
	row.Changes = s.PendingChanges
	row.Actions = s.Actions
	ready := len(s.Clusters) > 0
	failed := false
	hasDownloads := false
	for _, c := range s.Clusters {
		cell := cloudCell{c, cellStatus(c), v.downloadsIn(row, k, c.Reference)}
		hasDownloads = hasDownloads || len(cell.Downloads) > 0
		column := c.ClusterProvider + "/" + c.Cluster
		row.Cells[column] = append(row.Cells[column], cell)
		// A Kubernetes cluster from which the cloud has been removed does not affect whether the
		// cloud is ready. It is listed only to show remarks, for example about objects that were
		// left behind.
		left := fsm.IsUp(k) && c.Step == wire.CloudStepRemoved
		ready = ready && (c.Ready || left)
		failed = failed || cell.Status.Shape == "bad"
	}
	if k.GetDisputed() != nil {
		row.Dispute = restoreadvice.DisputedCloud(project, name)
	}
	row.MayUpdate = v.May("update") && fsm.IsUp(k) && row.Dispute == "" && (failed || len(row.Changes) > 0)
	users := fsm.PlannedSettings(k).GetUsers()
	// A user who is not applied yet counts too, because the list names her.
	row.HasDownloads = hasDownloads && len(usersOf(k, searchtext.Search{})) > 1
	if hasDownloads && ready && !row.HasDownloads {
		row.Download = row.downloadOf(users[0].GetName(), "")
	}
	return row, nil
}

func (v *viewRequest) downloadsIn(row cloudRow, k *fsmpb.LogicalCloud, reference string) map[string]*download {
	main := v.state.Certificate(k.GetProject(), k.GetMetadata().GetName(), reference)
	// Downloading a kubeconfig needs the same roles as an update.
	if !v.May("update") || main == nil {
		return nil
	}
	downloads := make(map[string]*download)
	for _, u := range fsm.PlannedSettings(k).GetUsers() {
		if clouds.IsReadyFor(v.state, main, u, failpoint.Now()) {
			downloads[u.GetName()] = row.downloadOf(u.GetName(), reference)
		}
	}
	return downloads
}

func cellStatus(c wire.CloudClusterStatus) statusLabel {
	s := cmp.Or(cloudSteps[c.Step], statusLabel{"wait", capitalize(string(c.Step))})
	switch {
	case c.Step == wire.CloudStepReady && !c.Ready && c.Reason.Code == "":
		return statusLabel{"wait", "Not checked yet"}
	case c.Step == wire.CloudStepReady && !c.Ready, c.Reason.Code == "expired":
		return statusLabel{"bad", codeToWords(c.Reason.Code)}
	case c.Step == wire.CloudStepApply && c.Reason.Code != "":
		return statusLabel{"warn", "Blocked"}
	case c.Reason.Code != "" && s.Shape != "bad":
		s.Shape = "warn"
	}
	return s
}

func (v *viewRequest) clusterRows() (rows []clusterRow) {
	if v.Limited() && len(v.call.Caller.Projects) == 0 {
		return nil
	}
	for c := range v.state.AllKubernetesClusters() {
		h := c.GetHealth()
		row := clusterRow{
			Name:    c.GetProvider() + "/" + c.GetMetadata().GetName(),
			Server:  c.GetServer(),
			Status:  statusLabel{"", "Reachable"},
			Version: h.GetVersion(),
			Detail:  h.GetDetail(),
			Expires: httpserver.Time(h.GetExpiresWallMs()),
		}
		if h == nil {
			row.Status = statusLabel{"wait", "Not checked yet"}
		} else if h.GetCode() != "" {
			row.Status = statusLabel{"bad", codeToWords(h.GetCode())}
		}
		rows = append(rows, row)
	}
	return rows
}
