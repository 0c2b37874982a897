package page

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// keyPage is the page of one key. Key is what the API gives this caller, which is also what
// `keysteward keys show` prints.
type keyPage struct {
	Key    wire.Key
	Row    keyRow
	Health wire.Health
	Grid   *grid
	// WithoutLeader is set if the facts that only the leader knows are missing.
	WithoutLeader bool
	Needs         attentionRows
	// MayResume offers to end the key's own pause. It is false if an attention item already shows
	// that button.
	MayResume bool
	Deposit   *depositRow
	Timeline  activityList
}

func (v *viewRequest) key() (any, error) {
	pubkey, err := validator.ParsePublicKey(v.Param("open"))
	if err != nil {
		return nil, problem.BadField("open", "not a public key: expected 0x and %d hex digits", 2*fsm.PubkeyLength)
	}
	k := v.state.Key(pubkey[:])
	if k == nil || !v.call.Lists(k) {
		return nil, problem.New(problem.NotFound, "key %s does not exist, or you have no access to it", pubkey)
	}
	page := &keyPage{Row: v.keyRow(k), Timeline: v.timelineOf(k)}
	for _, h := range v.healthOf(overview.Filter{Key: k.GetPubkey()}) {
		page.Row.Health = h // Unlike in lists, this includes the key's own results on the chain.
	}
	if err := v.describeKey(page); err != nil {
		return nil, err
	}
	v.View.Title = "Key " + abbreviate(page.Row.Pubkey)
	filter := overview.Filter{Key: k.GetPubkey()}
	page.Health = v.healthOf(filter)[page.Row.Pubkey]
	page.Grid = v.gridOf(filter)
	page.Needs = v.attentionRowsOf(page.Health.Items)
	own := fsm.KeyTarget(k.GetPubkey())
	hasButton := slices.ContainsFunc(page.Needs.First, func(n attentionRow) bool {
		return n.Object == fsm.TargetName(own)
	})
	page.MayResume = v.state.Pause(own) != nil && !hasButton && v.mayResume(fsm.TargetName(own))
	if d := v.state.Deposit(k.GetPubkey()); d != nil && v.call.Caller.SeesKey(k) {
		row := v.depositRow(d)
		page.Deposit = &row
	}
	return page, nil
}

// leaderTimeout is how long the page of a key waits for the leader.
const leaderTimeout = time.Second

// describeKey reads the key from the API. Only the leader follows the chain, so a follower with a
// beacon node asks the leader first.
func (v *viewRequest) describeKey(page *keyPage) error {
	path := "/v1/keys/" + page.Row.Pubkey
	if v.cfg.Validators.KeyDuties != nil && v.Cluster.Leader != v.Node {
		ctx, cancel := context.WithTimeout(v.call.Context(), leaderTimeout)
		defer cancel()
		err := v.call.InvokeContext(ctx, http.MethodGet, path, nil, &page.Key)
		if err == nil && page.Key.Pubkey != "" {
			return nil
		}
		page.WithoutLeader = true
	}
	return v.call.Invoke(http.MethodGet, path+"?consistency=stale", nil, &page.Key)
}

// timelineOf returns a key's events. A caller who cannot read audit records gets only the events
// that a search in the view Activity would show to that caller.
func (v *viewRequest) timelineOf(k *fsmpb.Key) activityList {
	if v.call.Caller.ReadsAudit() {
		return v.keyHistory(k)
	}
	list := activityList{
		Notes: []string{
			"Only admins and auditors without limits can see the full timeline, including the pods that had this key.",
		},
		request: v,
	}
	list.Events, list.Next = events.List(v.state, v.call.Caller,
		events.Filter{Search: httpserver.Hex(k.GetPubkey()), Limit: pageRows})
	return list
}

// HasFoundDeposit reports whether the chain has a deposit for the key that the cluster did not
// make.
func (p *keyPage) HasFoundDeposit() bool { return p.Key.Adopted != wire.Stake{} }

// FoundTransaction returns the hash of that deposit's transaction. It returns "" for a deposit that
// was found only in the beacon state.
func (p *keyPage) FoundTransaction() string {
	if strings.Trim(p.Key.Adopted.TxHash, "0x") == "" {
		return ""
	}
	return p.Key.Adopted.TxHash
}

func (p *keyPage) QuarantinedUntil() string { return strings.TrimPrefix(p.Key.RestsUntil, "until ") }

func (p *keyPage) hasExited() bool {
	status := p.Key.ValidatorStatus
	return strings.HasPrefix(status, "exited_") || strings.HasPrefix(status, "withdrawal_")
}

// MustKeepRunning reports whether a sync committee can still need a validator that exits or has
// exited.
func (p *keyPage) MustKeepRunning() bool {
	exits := p.hasExited() || p.Key.Exit.State == "included"
	return exits && p.Key.State != wire.KeyStateRetired
}

// StakeIsLocked reports whether an exited validator's stake has no address to go to.
func (p *keyPage) StakeIsLocked() bool {
	return p.hasExited() && p.Key.EffectiveBalanceGwei > 0 && strings.HasPrefix(p.Key.CurrentCredentials, "0x00")
}
