package page

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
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
	// MainUser is the user whose kubeconfig the list offers.
	MainUser               string
	Changes                []wire.CloudChange
	Actions                []wire.CloudAction
	Cells                  map[string][]cloudCell
	MayDownload, MayUpdate bool
}

type cloudCell struct {
	wire.CloudClusterStatus

	Status      statusLabel
	MayDownload bool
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
		MainUser:  fsm.PlannedSettings(k).GetUsers()[0].GetName(),
		Cells:     make(map[string][]cloudCell),
	}
	var s wire.LogicalCloudStatus
	if err := v.call.Invoke(http.MethodGet, row.Path+"/status?consistency=stale", nil, &s); err != nil {
		return row, err
	}
	row.State = string(s.State)
	row.Changes = s.PendingChanges
	row.Actions = s.Actions
	// Downloading a kubeconfig needs the same roles as an update.
	mayDownload := v.May("update") && !k.GetAdmin()
	ready := len(s.Clusters) > 0
	failed := false
	for _, c := range s.Clusters {
		cell := cloudCell{c, cellStatus(c), mayDownload && c.Ready}
		column := c.ClusterProvider + "/" + c.Cluster
		row.Cells[column] = append(row.Cells[column], cell)
		// A Kubernetes cluster from which the cloud has been removed does not affect whether the
		// cloud is ready. It is listed only to show remarks, for example about objects that were
		// left behind.
		left := fsm.IsUp(k) && c.Step == wire.CloudStepRemoved
		ready = ready && (c.Ready || left)
		failed = failed || cell.Status.Shape == "bad"
	}
	row.MayUpdate = v.May("update") && fsm.IsUp(k) && (failed || len(row.Changes) > 0)
	row.MayDownload = mayDownload && ready
	return row, nil
}

func cellStatus(c wire.CloudClusterStatus) statusLabel {
	s := cmp.Or(cloudSteps[c.Step], statusLabel{"wait", capitalize(string(c.Step))})
	switch {
	case c.Step == wire.CloudStepReady && !c.Ready && c.Reason.Code == "":
		return statusLabel{"wait", "Not checked yet"}
	case c.Step == wire.CloudStepReady && !c.Ready, c.Reason.Code == "expired":
		return statusLabel{"bad", codeToWords(c.Reason.Code)}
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
