package page

import (
	"cmp"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/action"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// view is one screen of the web page, such as the list of deposits.
type view struct {
	Name, Title, Path string
	// Area selects the attention items that the view shows. If it is empty, no items are filtered
	// out.
	Area wire.Area
	// Follows lists the event areas, such as keys or deposits, that make the browser fetch this
	// view again.
	Follows string
	content func(*viewRequest) (any, error)
}

const allAreas = "keys deposits clouds cluster"

var allViews = []view{
	{"overview", "Overview", homePath, "", allAreas, nil},
	{"assignments", "Assignments", "/assignments", wire.AreaKeys, "keys deposits cluster", (*viewRequest).assignments},
	{"pools", "Pools", "/ui/pools", wire.AreaKeys, "keys deposits cluster", (*viewRequest).pools},
	{"deposits", "Deposits", "/ui/deposits", wire.AreaDeposits, "keys deposits cluster", (*viewRequest).deposits},
	{"clouds", "Clouds", "/ui/clouds", wire.AreaClouds, "clouds cluster", (*viewRequest).clouds},
	{"cluster", "Cluster", "/ui/cluster", wire.AreaCluster, "cluster", (*viewRequest).cluster},
	{"activity", "Activity", "/ui/activity", "", allAreas, (*viewRequest).activity},
}

// objectViews are not in the navigation. They show the key or pod that the parameter `open` names,
// or all rows of the grid.
var objectViews = []view{
	{"key", "Key", "/ui/key", wire.AreaKeys, "keys deposits cluster", (*viewRequest).key},
	{"pod", "Pod", "/ui/pod", wire.AreaKeys, "keys deposits cluster", (*viewRequest).pod},
	{"epochs", "Epochs", epochsPath, wire.AreaKeys, "keys deposits cluster", (*viewRequest).epochs},
}

// Views returns the entries of the navigation. It omits those of a product (validators or logical
// clouds) that is not in use.
func (v *viewRequest) Views() []view {
	return slices.DeleteFunc(slices.Clone(allViews), func(entry view) bool { return !v.Uses(entry.Area) })
}

// Uses reports whether the product that an area belongs to is in use.
func (v *viewRequest) Uses(area wire.Area) bool {
	switch area {
	case wire.AreaKeys, wire.AreaDeposits:
		return !v.Unused.Validators
	case wire.AreaClouds:
		return !v.Unused.Clouds
	default:
		return true
	}
}

// HasClouds reports whether logical clouds are turned on.
func (s *Service) HasClouds() bool { return !s.cfg.WithoutClouds }

// viewRequest represents one request for a view. It is also the data that the view's template is
// executed with.
type viewRequest struct {
	*Service
	wire.Overview

	View    view
	Content any

	call  *httpserver.Call
	state *fsm.View
}

// document is the data of a whole HTML page: a view with the navigation around it.
type document struct {
	Request *viewRequest
	Session wire.Session
	Done    string
	Main    template.HTML
}

// refreshHeader is the request header with which the browser asks for only the view, without the
// rest of the document.
const refreshHeader = "X-Keysteward-Refresh"

func (s *Service) show(c *httpserver.Call, name string) (httpserver.Answer, error) {
	served := slices.Concat(allViews, objectViews)
	i := slices.IndexFunc(served, func(v view) bool { return v.Name == name })
	turnedOff := name == "clouds" && !s.HasClouds()
	if i < 0 || turnedOff {
		return httpserver.Answer{}, problem.New(problem.NotFound, "no such view")
	}
	for name := range c.Query {
		if len(c.Query.Get(name)) > maxParameter {
			return httpserver.Answer{}, problem.BadField(name, "longer than %d bytes", maxParameter)
		}
	}
	shown := served[i]
	if shown.Name == "clouds" && c.Query.Get("open") != "" {
		shown.Name = "cloud"
		shown.Title = c.Query.Get("open")
		shown.content = (*viewRequest).cloud
	}
	if c.Request().Header.Get(refreshHeader) != "" {
		f, err := s.refreshes.get(s.cacheKey(c), func() ([]byte, error) { return s.newViewRequest(c).render(shown) })
		return sendFile(c, http.StatusOK, f), err
	}
	v := s.newViewRequest(c)
	main, err := v.render(shown)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return sendPage(c, http.StatusOK, "document", document{
		Request: v, Session: c.Session(), Done: action.Done(c.Query.Get("done")),
		Main: template.HTML(main), //nolint:gosec // the output of a template
	})
}

func (s *Service) newViewRequest(c *httpserver.Call) *viewRequest {
	v := &viewRequest{Overview: s.cfg.Overview.Overview(c.Caller), Service: s, call: c, state: c.View}
	if !v.SignedIn() {
		// --assignments-public makes only the assignments public, not the other figures.
		held := wire.KeyFigures{
			Pods:   v.Keys.Pods,
			Counts: map[string]int64{"held": v.Keys.Counts["held"], "shared": v.Keys.Counts["shared"]},
		}
		v.Overview = wire.Overview{
			At:      v.At,
			Network: v.Network,
			Unused:  v.Unused,
			Keys:    held,
			Cluster: wire.ClusterFigures{Leader: v.Cluster.Leader},
		}
	}
	v.AgeMs = c.AgeMs
	return v
}

// redactKey returns a key as the caller may see it. Anonymous callers see only the fields that
// /assignments also exposes as JSON.
func (v *viewRequest) redactKey(k *fsmpb.Key) *fsmpb.Key {
	if v.SignedIn() {
		return k
	}
	return &fsmpb.Key{Pubkey: k.GetPubkey(), State: k.GetState(), Holder: k.GetHolder()}
}

func (v *viewRequest) render(shown view) (main []byte, err error) {
	v.View = shown
	if v.View.content != nil {
		v.Content, err = v.View.content(v)
		if err != nil {
			return nil, err
		}
	}
	return executeTemplate(v.View.Name, v)
}

func (v *viewRequest) SignedIn() bool           { return v.call.Caller.Role != "" }
func (v *viewRequest) Limited() bool            { return v.call.Caller.Limited() }
func (v *viewRequest) Limits() string           { return v.call.Caller.Limits() }
func (v *viewRequest) ReadsAudit() bool         { return v.call.Caller.ReadsAudit() }
func (v *viewRequest) May(name string) bool     { return action.Offered(name, v.call.Caller) }
func (v *viewRequest) Param(name string) string { return v.call.Query.Get(name) }
func (v *viewRequest) LastEvent() string        { return events.LastID(v.state) }
func (v *viewRequest) RestoreOpen() bool        { return v.state.RestoreOpen() }

// Section returns the path of the navigation's entry that the view belongs to.
func (v *viewRequest) Section() string {
	if v.View.Path == epochsPath {
		return homePath
	}
	if slices.ContainsFunc(objectViews, func(o view) bool { return o.Name == v.View.Name }) {
		return "/assignments"
	}
	return v.View.Path
}

// HasBeaconNode reports whether the cluster reads validators and their duties from the chain.
func (v *viewRequest) HasBeaconNode() bool {
	return v.cfg.Validators.Beacon != nil || v.ChainDuties.Epoch > 0
}

// KeysInUse counts the keys that are assigned to a pod or shared.
func (v *viewRequest) KeysInUse() int64 { return v.Keys.Counts["held"] + v.Keys.Counts["shared"] }

// IdleKeys counts the keys that no pod uses, such as "2 free". It omits states that no key is in.
func (v *viewRequest) IdleKeys() (counts []string) {
	for _, state := range keyStates {
		inUse := state.inAPI == wire.KeyStateHeld || state.inAPI == wire.KeyStateShared
		if n := v.Keys.Counts[string(state.inAPI)]; n > 0 && !inUse {
			counts = append(counts, groupDigits(n)+" "+state.filter)
		}
	}
	return counts
}

// IsEmpty reports whether a cluster that is meant for validators has neither keys nor logical
// clouds yet.
func (v *viewRequest) IsEmpty() bool {
	for _, n := range v.Keys.Counts {
		if n > 0 {
			return false
		}
	}
	return !v.Unused.Validators && !v.Limited() && v.Clouds.Kubeconfigs == 0 && v.Keys.WaitingPods == 0
}

// staleAfter is how long a node may be out of contact with the leader before the page marks its
// data as stale. A change of leader usually takes less time. live.js has the same value.
const staleAfter = 5 * time.Second

// Stale reports whether the node has lost contact with the leader.
func (v *viewRequest) Stale() bool { return v.AgeMs < 0 || v.AgeMs > staleAfter.Milliseconds() }

func (v *viewRequest) LastContact() time.Time {
	return v.At.Add(-time.Duration(v.AgeMs) * time.Millisecond)
}

// Alarm returns the headline that every view has while the cluster cannot work, or while this node
// is cut off from it.
func (v *viewRequest) Alarm() string {
	if v.Outage == "" && v.Stale() {
		return "This node has no contact with a leader"
	}
	return v.Outage
}

// Link returns the address of this view with some query parameters replaced. The arguments
// alternate between names and values.
func (v *viewRequest) Link(pairs ...string) string {
	query := maps.Clone(v.call.Query)
	query.Del("done")
	for pair := range slices.Chunk(pairs, 2) {
		query.Set(pair[0], pair[1])
	}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })
	return strings.TrimSuffix(v.View.Path+"?"+query.Encode(), "?")
}

// NodeName returns the name of a member, or else its ID.
func (v *viewRequest) NodeName(id string) string {
	for _, m := range v.Cluster.Members {
		if m.ID == id {
			return m.Name
		}
	}
	return id
}

// afterParam returns the parameter `after` for lists that are ordered by a number. It is 0 on the
// first page.
func (v *viewRequest) afterParam() (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(v.Param("after"), "0"), 10, 63)
	if err != nil {
		return 0, problem.BadField("after", "%s is not a number", problem.Quote(v.Param("after")))
	}
	return n, nil
}
