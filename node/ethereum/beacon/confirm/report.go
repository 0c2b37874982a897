package confirm

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
)

// These are the states of a beacon node in a [View].
const (
	// ViewAgrees means that the beacon node has reported source and target checkpoints, and they
	// are not in dispute.
	ViewAgrees = "agrees"
	// ViewDiffers means that the checkpoints that the beacon node last reported differ from another
	// beacon node's, and that too few beacon nodes confirmed them.
	ViewDiffers = "differs"
	ViewSyncing = "syncing"
	ViewSilent  = "silent"
	// ViewNotAsked means that the beacon node has not been queried yet. This occurs only within an
	// epoch of this process's start.
	ViewNotAsked = "not-asked"
)

// View is what a beacon node last said about the chain.
type View struct {
	Host  string `json:"host"`
	State string `json:"state"`
	// Source and Target are the checkpoints that the beacon node reported, in the states
	// [ViewAgrees] and [ViewDiffers]. Detail describes the failure in the states [ViewSyncing] and
	// [ViewSilent].
	Source string `json:"source,omitempty"`
	Target string `json:"target,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Against is set in the state [ViewSilent] if the node disagreed when it last answered, and
	// therefore still counts against a vote.
	Against bool `json:"against,omitempty"`
}

// Doubt summarizes the attestations that were signed although too few beacon nodes confirmed their
// checkpoints. Detail describes the last of these attestations.
type Doubt struct {
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
	Count  int       `json:"count"`
	Detail string    `json:"detail"`
}

func (d *Doubt) add(now time.Time, detail string, retention time.Duration) {
	*d = d.unlessOlder(now, retention)
	if d.Count == 0 {
		d.First = now
	}
	d.Last = now
	d.Count++
	d.Detail = detail
}

func (d *Doubt) unlessOlder(now time.Time, retention time.Duration) Doubt {
	if now.Sub(d.Last) > retention {
		return Doubt{}
	}
	return *d
}

// doubtRetention returns how long unconfirmed attestations stay in the report after the last of
// them was signed. That is two epochs, the longest time between two attestations of a key.
func (c *Confirmer) doubtRetention() time.Duration { return c.clock.StartOf(2).Sub(c.clock.Genesis) }

// Report is the state of a node's [Confirmer]. Members of different versions exchange it.
type Report struct {
	Needed int    `json:"needed"`
	Mode   Mode   `json:"mode"`
	Views  []View `json:"views"`
	// Unconfirmed summarizes the attestations that were signed although too few beacon nodes
	// responded to confirm them. It is reset when an attestation is confirmed.
	Unconfirmed Doubt `json:"unconfirmed,omitzero"`
	// Disputed summarizes the attestations that a beacon node contradicted. They were signed only
	// because the mode is [Warn].
	Disputed Doubt `json:"disputed,omitzero"`
}

// Report returns the present state.
func (c *Confirmer) Report(now time.Time) Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := Report{
		Needed:      c.Needed,
		Mode:        c.Mode,
		Unconfirmed: c.unconfirmed.unlessOlder(now, c.doubtRetention()),
		Disputed:    c.disputed.unlessOlder(now, c.doubtRetention()),
	}
	for _, node := range c.beaconNodes {
		r.Views = append(r.Views, node.view())
	}
	return r
}

func (n *beaconNode) view() View {
	v := View{Host: n.name, State: ViewNotAsked}
	switch {
	case n.silent:
		v.State = ViewSilent
		v.Against = n.dissents
		v.Detail = "no answer in time"
		if n.failure != nil {
			v.Detail = n.failure.Error()
		}
	case n.syncing:
		v.State = ViewSyncing
		v.Detail = n.failure.Error()
	case n.vote != nil:
		v.State = ViewAgrees
		if n.dissents {
			v.State = ViewDiffers
		}
		v.Source = n.vote.Source.String()
		v.Target = n.vote.Target.String()
	}
	return v
}

type confirmMetrics struct {
	confirmer                                   *Confirmer
	confirmed, unconfirmed, disputed, undecided prometheus.Counter
}

var descView = gauge.Desc("beacon_node_view",
	"1 for the result of a beacon node's last check of source and target: agrees, differs, syncing, silent, not-asked.",
	"host", "state")

func newConfirmMetrics(registry prometheus.Registerer, c *Confirmer) (*confirmMetrics, error) {
	checks := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "keysteward", Name: "attestation_checks_total",
		Help: "Attestations checked with the beacon nodes, by result: confirmed, unconfirmed, disputed, undecided.",
	}, []string{"result"})
	m := &confirmMetrics{
		confirmer:   c,
		confirmed:   checks.WithLabelValues("confirmed"),
		unconfirmed: checks.WithLabelValues("unconfirmed"),
		disputed:    checks.WithLabelValues("disputed"),
		undecided:   checks.WithLabelValues("undecided"),
	}
	return m, errors.Join(registry.Register(checks), registry.Register(m))
}

// Describe implements prometheus.Collector.
func (*confirmMetrics) Describe(ch chan<- *prometheus.Desc) { ch <- descView }

// Collect implements prometheus.Collector.
func (m *confirmMetrics) Collect(ch chan<- prometheus.Metric) {
	for _, v := range m.confirmer.Report(time.Now()).Views {
		gauge.To(ch)(descView, 1, v.Host, v.State)
	}
}
