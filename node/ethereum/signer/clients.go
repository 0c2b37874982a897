package signer

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

const (
	// findingsValidFor is how long the findings of a pod's signer-proxy about its validator client
	// stay valid. The proxy reports them every few seconds, unless it has switched to another node.
	findingsValidFor = 30 * time.Second
	// maxNotesOfKind limits the pods that are reported for one reason.
	maxNotesOfKind = 50
	// maxSettingsError is the maximum length of ClientNote.SettingsError, in bytes. It has room for
	// the errors of all settings.
	maxSettingsError = 2048
	// maxClientName is the maximum length of ClientNote.Client, in bytes.
	maxClientName = 16
)

// ClientNote says what a node knows of a pod's validator client. Members of different versions
// exchange it.
type ClientNote struct {
	Namespace string `json:"namespace"`
	Pod       string `json:"pod"`
	UID       string `json:"uid"`
	Pool      string `json:"pool"`
	// Client is the name of the validator client, or empty if its proxy reports none.
	Client string `json:"client,omitempty"`
	// NeedsBuilders is true if the client registers with relays, and neither the client nor its
	// pool is known to have builders for the Gloas fork.
	NeedsBuilders bool `json:"needsBuilders,omitempty"`
	// LacksBuilderConfig is true if the client's keymanager API lacks the route builder_config, so
	// that the proxy can neither set nor read its builders.
	LacksBuilderConfig bool `json:"lacksBuilderConfig,omitempty"`
	// BuildersError says why the client does not have its pool's builders.
	BuildersError string `json:"buildersError,omitempty"`
	// SettingsError says why the client's other settings differ from the pool's settings.
	SettingsError string `json:"settingsError,omitempty"`
	// GloasEpoch and HezeEpoch are the epochs of those forks in the client's own schedule.
	// ScheduleUnread is true if the proxy reports neither. Proxies and members before 0.13.0 report
	// only GloasEpoch.
	GloasEpoch     *uint64 `json:"gloasEpoch,omitempty"`
	HezeEpoch      *uint64 `json:"hezeEpoch,omitempty"`
	ScheduleUnread bool    `json:"scheduleUnread,omitempty"`
	// NamedRecipient is when the client last had a message signed that names a fee recipient: a
	// validator registration or proposer preferences.
	NamedRecipient time.Time `json:"namedRecipient,omitzero"`
	// Signers is the number of addresses of nodes that the proxy has. It is 0 if that is unknown,
	// or if they belong to a load balancer.
	Signers int `json:"signers,omitempty"`
	// Keystores has the cluster's keys with which the client signs by itself, by pool.
	Keystores []KeystoreNote `json:"keystores,omitempty"`
}

// Nimbus is the name that signer-proxy reports for that validator client.
const Nimbus = "Nimbus"

// TakesOnlyOwnBuilders reports whether a pool's builders cannot reach the client. The validator
// client of Nimbus 26.12.1 stores and returns builder_config, but proposes by its flags alone.
func (n ClientNote) TakesOnlyOwnBuilders() bool { return n.LacksBuilderConfig || n.Client == Nimbus }

// clientTracker remembers what the requests and reports to this node have shown of each pod's
// validator client.
type clientTracker struct {
	mu sync.Mutex
	// pods is keyed by namespace, name and UID.
	pods map[[3]string]*client
}

type client struct {
	registered               bool
	namedRecipient, reported time.Time
	findings                 shares.ClientFindings
	// keystores has what was found on each page of the client's keystores.
	keystores [][]KeystoreNote
}

func (c *clientTracker) update(p *fsmpb.Pod, change func(*client)) {
	id := [...]string{p.GetNamespace(), p.GetName(), p.GetUid()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pods == nil {
		c.pods = make(map[[3]string]*client)
	}
	if c.pods[id] == nil && len(c.pods) < maxWatchedPods {
		c.pods[id] = &client{}
	}
	if known := c.pods[id]; known != nil {
		change(known)
	}
}

func namesRecipient(t message.Type) bool {
	return t == message.TypeValidatorRegistration || t == message.TypeProposerPreferences
}

// recordFeeRecipient records a signed message of a type for which [namesRecipient] is true.
func (c *clientTracker) recordFeeRecipient(now time.Time, p *fsmpb.Pod, t message.Type) {
	c.update(p, func(known *client) {
		known.namedRecipient = now
		known.registered = known.registered || t == message.TypeValidatorRegistration
	})
}

func (c *clientTracker) recordFindings(now time.Time, p *fsmpb.Pod, findings shares.ClientFindings) {
	truncate := func(text string, limit int) string {
		return strings.ToValidUTF8(text[:min(len(text), limit)], "")
	}
	findings.Name = truncate(findings.Name, maxClientName)
	findings.BuildersError = truncate(findings.BuildersError, maxDetail)
	findings.SettingsError = truncate(findings.SettingsError, maxSettingsError)
	c.update(p, func(known *client) {
		known.reported = now
		known.findings = findings
	})
}

func (c *client) note(now time.Time, poolHasBuilders bool) (n ClientNote) {
	if now.Sub(c.namedRecipient) < refusalMemory {
		n.NamedRecipient = c.namedRecipient
	}
	stillReports := now.Sub(c.reported) < findingsValidFor
	if c.findings.Checked && !stillReports {
		return n // The proxy now reports to another node, which has newer findings.
	}
	n.Client = c.findings.Name
	n.NeedsBuilders = (c.registered || c.findings.Registers) && !c.findings.HasBuilders && !poolHasBuilders
	n.LacksBuilderConfig = c.findings.LacksBuilderConfig
	n.BuildersError = c.findings.BuildersError
	if n.Client == Nimbus && poolHasBuilders && !c.findings.OwnBuilders {
		n.BuildersError = cmp.Or(n.BuildersError, "the validator client of Nimbus 26.12.1 stores builders "+
			"that the proxy sets, but asks only those of its flags")
	}
	if stillReports {
		n.SettingsError = c.findings.SettingsError
		n.Signers = c.findings.Signers
		n.Keystores = sumByPool(slices.Concat(c.keystores...))
	}
	n.GloasEpoch = c.findings.GloasEpoch
	n.HezeEpoch = c.findings.HezeEpoch
	n.ScheduleUnread = stillReports && n.GloasEpoch == nil
	return n
}

// notes returns a note for each pod about which there is something to report. It forgets the pods
// that have left.
func (c *clientTracker) notes(view *fsm.View, now time.Time) (notes []ClientNote) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, known := range c.pods {
		pool, serves := shares.PoolOfPod(view, &fsmpb.Pod{Namespace: id[0], Name: id[1], Uid: id[2]})
		n := known.note(now, fsm.BiddingOf(view.Pool(pool)) != nil)
		if !serves && n.SettingsError == "" && !known.listsKeystores(now) {
			delete(c.pods, id)
			continue
		}
		n.Pool = pool
		if !serves {
			// A pod that refuses its keys or its fee recipient counts as down, and is dropped from
			// its pool while it still reports.
			n = ClientNote{SettingsError: n.SettingsError, Keystores: n.Keystores}
		}
		if reflect.DeepEqual(n, ClientNote{Pool: pool}) {
			continue
		}
		n.Namespace = id[0]
		n.Pod = id[1]
		n.UID = id[2]
		notes = append(notes, n)
	}
	return notes
}

// limitNotes limits the length of a list of notes. It keeps up to maxNotesOfKind notes of each
// kind. For each pool, it keeps one note that says that it needs builders, and one of each client.
func limitNotes(notes []ClientNote) []ClientNote {
	slices.SortFunc(notes, func(a, b ClientNote) int {
		return cmp.Or(b.NamedRecipient.Compare(a.NamedRecipient), cmp.Compare(a.UID, b.UID))
	})
	counts := make(map[string]int)
	fits := func(applies bool, kind string, limit int) bool {
		if applies {
			counts[kind]++
		}
		return applies && counts[kind] <= limit
	}
	var kept []ClientNote
	for _, n := range notes {
		reasons := []bool{
			fits(n.NeedsBuilders && !n.TakesOnlyOwnBuilders(), "pool "+n.Pool, 1),
			fits(n.NeedsBuilders && n.TakesOnlyOwnBuilders(), "route "+n.Pool, maxNotesOfKind),
			fits(n.Client != "", "client "+n.Client+" "+n.Pool, 1),
			fits(n.BuildersError != "", "error", maxNotesOfKind),
			fits(n.SettingsError != "", "settings", maxNotesOfKind),
			fits(len(n.Keystores) > 0, "keystores", maxNotesOfKind),
			fits(n.Signers > 0, "signers "+strconv.Itoa(n.Signers), maxNotesOfKind),
			fits(!n.NamedRecipient.IsZero(), "recipient", maxNotesOfKind),
			fits(n.ScheduleUnread, "unread", maxNotesOfKind),
			// Each schedule counts as a separate kind, so that the notes of updated clients cannot
			// displace the note of an outdated client.
			fits(n.GloasEpoch != nil, "epochs "+epochText(n.GloasEpoch)+" "+epochText(n.HezeEpoch), maxNotesOfKind),
		}
		if slices.Contains(reasons, true) {
			kept = append(kept, n)
		}
	}
	return kept
}

func epochText(epoch *uint64) string {
	if epoch == nil {
		return ""
	}
	return strconv.FormatUint(*epoch, 10)
}

// Clients returns this node's notes about the pods' validator clients.
func (s *Signer) Clients() []ClientNote {
	return limitNotes(s.clients.notes(s.node.View(), time.Now()))
}
