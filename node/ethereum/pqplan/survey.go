package pqplan

import (
	"bytes"
	"iter"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const (
	// StatusActive is the only status that a target may have.
	StatusActive      = "active_ongoing"
	compoundingPrefix = 0x02
)

// Queues has what waits in the queues of the beacon chain.
type Queues struct {
	Incoming map[validator.PublicKey]beacon.Incoming
	// HasDeposit reports whether a key's first deposit is queued. It may be nil.
	HasDeposit func(pubkey []byte) bool
}

// Facts divides keys into the validators that can take part, and the rest.
type Facts struct {
	Validators []Validator
	LeftOut    map[*Obstacle][]*fsmpb.Key
	// WithoutOwnKey counts the validators whose request has a key that the cluster lacks.
	WithoutOwnKey int
}

// Survey collects the facts about keys of the view. A quarantine or a pause does not matter,
// because Izar exits such a validator like any other.
func Survey(view *fsm.View, keys []*fsmpb.Key, queues Queues) Facts {
	s := surveyor{
		view: view, queues: queues, judge: pq.NewJudge(view), ending: make(map[string]bool),
		Facts: Facts{Validators: make([]Validator, 0, len(keys)), LeftOut: make(map[*Obstacle][]*fsmpb.Key)},
	}
	changes := unfinishedChanges(view)
	for _, op := range changes {
		s.ending[string(op.GetPubkey())] = s.ending[string(op.GetPubkey())] || fsm.EndsValidator(op)
	}
	for k := range view.AwaitedExits() {
		s.ending[string(k.GetPubkey())] = true
	}
	for _, k := range keys {
		credentials := view.CurrentCredentials(k)
		if obstacle := s.obstacleOf(k, credentials); obstacle != nil {
			s.LeftOut[obstacle] = append(s.LeftOut[obstacle], k)
		} else {
			s.Validators = append(s.Validators, s.validatorOf(k, validator.Credentials(credentials)))
		}
	}
	planned := make(map[string]*Validator, len(s.Validators))
	for i := range s.Validators {
		planned[string(s.Validators[i].Pubkey[:])] = &s.Validators[i]
	}
	s.addOwnChanges(planned, changes)
	s.addOtherSources(planned)
	return s.Facts
}

type surveyor struct {
	Facts

	view   *fsm.View
	queues Queues
	judge  *pq.Judge
	// ending has the validators whose end the cluster has requested. The chain shows it later.
	ending map[string]bool
}

func unfinishedChanges(view *fsm.View) (operations []*fsmpb.StakeOperation) {
	for _, changes := range []iter.Seq[*fsmpb.StakeChange]{view.OpenStakeChanges(), view.AwaitedStakeChanges()} {
		for change := range changes {
			operations = append(operations, change.GetOperation())
		}
	}
	return operations
}

func (s *surveyor) obstacleOf(k *fsmpb.Key, credentials []byte) *Obstacle {
	_, hasAccount := fsm.PQAccountOf(k)
	isSeen := k.GetValidatorStatus() != ""
	switch onChain := obstacleOnChain(k); {
	case pq.RisksLockedStake(s.view, k):
		return BLSCredentials
	case onChain != nil:
		return onChain
	case k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED:
		return obstacleOfRetired(k)
	case s.ending[string(k.GetPubkey())]:
		return Exiting
	case len(credentials) > 0 && s.view.OwnerOf(k) == nil:
		return BLSCredentials
	case isSeen && hasAccount && len(credentials) == len(validator.Credentials{}):
		return nil
	case !isSeen && s.queues.HasDeposit != nil && s.queues.HasDeposit(k.GetPubkey()):
		return InDepositQueue
	case s.judge.StatusOf(k).State == "":
		return NoDeposit
	}
	return NotSeen
}

func (s *surveyor) validatorOf(k *fsmpb.Key, credentials validator.Credentials) Validator {
	v := Validator{
		Stake:  Stake{Gwei: k.GetEffectiveBalanceGwei(), Compounding: credentials[0] == compoundingPrefix},
		Pubkey: validator.PublicKey(k.GetPubkey()), Index: k.GetValidatorIndex(), Pool: fsm.PoolID(k),
		Active: k.GetValidatorStatus() == StatusActive,
	}
	v.Account, _ = fsm.PQAccountOf(k)
	v.Owner, _ = credentials.Address()
	// Keys without a pool may be put into different pools later. A validator with too little stake
	// is not activated, and Izar would skip its consolidation.
	v.Alone = fsm.IsUnplaced(k) || (!v.Active && v.Gwei < validator.ActivationGwei)
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		v.Pod = format.PodName(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	}
	if key := s.view.PQKeyOf(k.GetPubkey()); fsm.HasPQSecret(key) {
		v.Key = Started
		if key.GetTrees() != nil {
			v.Key = Built
		}
	}
	queued := s.queues.Incoming[v.Pubkey]
	if queued.DepositsGwei > 0 {
		v.Incoming = append(v.Incoming, Stake{Gwei: queued.DepositsGwei, Compounding: v.Compounding})
	}
	for _, gwei := range queued.Sources {
		v.receive(gwei)
	}
	s.addRequest(&v, k)
	return v
}

// receive adds a source of an EIP-7251 consolidation. Its credentials are unknown, so it counts as
// the kind that can hold more.
func (v *Validator) receive(gwei uint64) {
	v.Incoming = append(v.Incoming, Stake{Gwei: gwei, Compounding: true})
	v.IsTarget = true
}

func (s *surveyor) addRequest(v *Validator, k *fsmpb.Key) {
	row := s.view.PQValidator(k.GetPubkey())
	expected := s.view.ExpectedPQRequest(row)
	if expected == nil {
		return
	}
	toReplace := &fsmpb.IssuePQRequests{Replace: true}
	v.Request = &Request{
		Threshold: expected.GetSweepThreshold(),
		Sent:      !s.view.NeedsPQOrder(toReplace, &fsmpb.PQOrder{Pubkey: k.GetPubkey(), Request: expected}),
	}
	if target := expected.GetTarget(); len(target) == len(v.Pubkey) {
		v.Request.Target = new(validator.PublicKey(target))
		// A replacement was checked when it was issued. The status is about the request before it.
		if bytes.Equal(target, pq.DecidingRequest(s.view, row).GetTarget()) {
			problem := s.judge.StatusOf(k).Problem
			v.Request.Faulty = problem != nil && problem != pq.ReplacementIgnored
		}
		return
	}
	if v.Request.Threshold < fsm.MinSweepThreshold || v.Request.Threshold > fsm.MaxSweepThreshold {
		v.Request.Threshold = 0 // The chain takes the default then.
	}
	trees := s.view.PQKeyOf(k.GetPubkey()).GetTrees()
	if v.Key != Built || !bytes.Equal(trees.GetPublicKey(), expected.GetPublicKey()) {
		v.Alone = true
		s.WithoutOwnKey++
		return
	}
	v.Request.Faulty = !bytes.Equal(trees.GetVrfRoot(), expected.GetVrfRoot())
}

// addOwnChanges adds the cluster's top-ups and consolidations that the queues may not show yet. A
// top-up that they do show counts twice, which only leaves more room.
func (s *surveyor) addOwnChanges(planned map[string]*Validator, changes []*fsmpb.StakeOperation) {
	for _, op := range changes {
		if v := planned[string(op.GetPubkey())]; v != nil && op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP {
			v.Incoming = append(v.Incoming, Stake{Gwei: op.GetAmountGwei(), Compounding: v.Compounding})
		}
		v := planned[string(op.GetTarget())]
		if v == nil || !fsm.EndsValidator(op) {
			continue
		}
		if _, isQueued := s.queues.Incoming[v.Pubkey].Sources[validator.PublicKey(op.GetPubkey())]; !isQueued {
			v.receive(s.view.Key(op.GetPubkey()).GetEffectiveBalanceGwei())
		}
	}
}

// addOtherSources adds the validators that are not planned, and have asked for a target that is.
func (s *surveyor) addOtherSources(planned map[string]*Validator) {
	for row := range s.view.PQValidators() {
		if planned[string(row.GetPubkey())] != nil {
			continue
		}
		v := planned[string(s.view.ExpectedPQRequest(row).GetTarget())]
		if v == nil || v.consolidates() {
			continue
		}
		if k := s.view.Key(row.GetPubkey()); k != nil && obstacleOnChain(k) == nil {
			compounding := bytes.HasPrefix(s.view.CurrentCredentials(k), []byte{compoundingPrefix})
			v.Incoming = append(v.Incoming, Stake{Gwei: k.GetEffectiveBalanceGwei(), Compounding: compounding})
			v.IsTarget = true
		}
	}
}
