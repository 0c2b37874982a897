package clouds

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// statusQuery holds the query parameters that EMCO, the orchestrator whose API this package
// implements, defines for a cloud's status.
type statusQuery struct {
	deployed, summary           bool
	listClusters, listResources bool
	instance                    string
	// clusters and resources are filters. An empty filter selects everything.
	clusters, resources []string
}

func readStatusQuery(values url.Values) (statusQuery, error) {
	q := statusQuery{
		deployed: values.Get("status") == "deployed", summary: values.Get("output") == "summary",
		listClusters: values.Has("clusters"), listResources: values.Has("resources"),
		instance: values.Get("instance"), clusters: values["cluster"], resources: values["resource"],
	}
	oneOf := func(name string, allowed ...string) error {
		if values.Has(name) && !slices.Contains(allowed, values.Get(name)) {
			return problem.BadField(name, "%s must be %s",
				problem.Quote(values.Get(name)), strings.Join(allowed, " or "))
		}
		return nil
	}
	for _, name := range q.clusters {
		provider, cluster, _ := strings.Cut(name, "+")
		if !naming.Object.MatchString(provider) || !naming.Object.MatchString(cluster) {
			return q, problem.BadField("cluster", "invalid cluster %s: expected PROVIDER%%2BCLUSTER",
				problem.Quote(name))
		}
	}
	return q, cmp.Or(oneOf("status", "ready", "deployed"), oneOf("output", "all", "summary", "detail"))
}

func excludes(filter []string, name string) bool {
	return len(filter) > 0 && !slices.Contains(filter, name)
}

// applyTo applies the query's filters to the status w, and fills in the fields that EMCO clients
// expect.
func (q statusQuery) applyTo(v *fsm.View, w *wire.LogicalCloudStatus) error {
	w.States = stateHistory(v, w)
	w.Name = w.Cloud
	w.Clusters = slices.DeleteFunc(w.Clusters, func(c wire.CloudClusterStatus) bool {
		return excludes(q.clusters, c.ClusterProvider+"+"+c.Cluster)
	})
	switch {
	case !slices.ContainsFunc(w.States.Actions, func(a wire.CloudStateChange) bool { return a.Instance == q.instance }):
		return problem.BadField("instance", "%s is not an instance in states.actions", problem.Quote(q.instance))
	// The state keeps no details about earlier generations of a cloud, so they are reported as
	// terminated.
	case q.instance != "" && q.instance != w.States.Statusctxid:
		w.DeployedStatus = wire.CloudStateTerminated
		w.Clusters = nil
	case w.State != wire.CloudStateCreated:
		w.DeployedStatus = w.State
		q.addResources(v, w)
	}
	q.addLists(w)
	if q.summary || w.Clusters == nil {
		w.Clusters = []wire.CloudClusterStatus{}
	}
	return nil
}

// emcoApp is the application name in a cloud's status. EMCO groups the status by application, and a
// logical cloud has only this one.
const emcoApp = "logical-cloud"

func (q statusQuery) addLists(w *wire.LogicalCloudStatus) {
	all := wire.AppClusters{App: emcoApp, Clusters: []wire.AppCluster{}}
	for _, c := range w.Clusters {
		all.Clusters = append(all.Clusters, wire.AppCluster{ClusterProvider: c.ClusterProvider, Cluster: c.Cluster})
		if q.listResources && c.Resources != nil {
			w.ResourcesByApp = append(w.ResourcesByApp, wire.AppResources{
				App:             emcoApp,
				ClusterProvider: c.ClusterProvider,
				Cluster:         c.Cluster,
				Resources:       *c.Resources,
			})
		}
	}
	if q.listClusters {
		w.ClustersByApp = []wire.AppClusters{all}
	}
}

// stateHistory returns the cloud's actions as EMCO's state changes. What EMCO calls an instance is
// a generation here.
func stateHistory(v *fsm.View, w *wire.LogicalCloudStatus) wire.CloudStates {
	last := wire.CloudStateChange{State: "Created", Time: httpserver.Time(v.CloudCreatedAt(w.Project, w.Cloud))}
	list := []wire.CloudStateChange{last}
	for _, a := range w.Actions {
		state := "Updated"
		switch {
		case a.Action == "instantiate":
			state = "Instantiated"
		case a.Action == "terminate":
			state = "Terminated"
		case a.Action == "stop" && last.State == "Terminated":
			state = "TerminateStopped"
		case a.Action == "stop":
			state = "InstantiateStopped"
		}
		last = wire.CloudStateChange{
			State:    state,
			Instance: strconv.FormatInt(a.Generation, 10),
			Time:     a.Time,
			Revision: a.Revision,
		}
		list = append(list, last)
	}
	return wire.CloudStates{Statusctxid: last.Instance, Actions: list}
}
