package validators

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// If a key's signing history is unknown, its watermark assumes a conservative source epoch. The key
// cannot attest while this assumed source exceeds the chain's justified epoch. An admin's
// confirmation of the chain can lower the assumed source.

// agreedChainTimeout limits the wait for all beacon nodes. The request to a beacon node that hangs
// is abandoned after a third of that node's own timeout.
const agreedChainTimeout = 10 * time.Second

// confirmChain handles an admin's confirmation that the former signers of keys followed the same
// chain that the servers' beacon nodes follow now.
func (s *Service) confirmChain(c *httpserver.Call, body wire.ChainConfirmation) (httpserver.Answer, error) {
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	command, err := keysToConfirm(c.Node().View(), body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := s.addAgreedChain(c.Context(), command); err != nil {
		return httpserver.Answer{}, err
	}
	var counts fsm.ChainConfirmed
	if dryRun {
		counts, err = previewConfirmation(c, command)
	} else {
		counts, err = httpserver.ProposeFor[fsm.ChainConfirmed](c, fsmpb.NewCommand(command))
	}
	answer := wire.ConfirmedChain{
		JustifiedEpoch: httpserver.Int(command.GetJustifiedEpoch()), HeadSlot: httpserver.Int(command.GetHeadSlot()),
		Lowered: counts.Lowered, Unaffected: counts.Unaffected, LeftOut: counts.LeftOut,
	}
	if counts.HighestJustified > command.GetJustifiedEpoch() {
		answer.HighestJustifiedEpoch = httpserver.Int(counts.HighestJustified)
	}
	return httpserver.OK(answer), err
}

func keysToConfirm(view *fsm.View, body wire.ChainConfirmation) (_ *fsmpb.ConfirmChain, err error) {
	command := &fsmpb.ConfirmChain{All: body.All, Pool: body.Pool, Keystores: body.Keystores}
	hasKeys := len(body.Pubkeys) > 0
	hasPool := body.Pool != ""
	isWide := body.All || body.Keystores
	switch {
	case body.All != body.Keystores && !hasPool && !hasKeys: // Only all or only keystores is set.
	case hasPool && !isWide && !hasKeys:
		err = checkPool(view, body.Pool)
	case hasKeys && !isWide && !hasPool:
		command.Pubkeys, err = pubkeyList(body.Pubkeys, maxExportedKeys)
	default:
		err = problem.BadField("pubkeys", "expected exactly one of pubkeys, pool, all and keystores")
	}
	return command, err
}

// addAgreedChain completes the command with the chain as the beacon nodes and this node's clock see
// it now.
func (s *Service) addAgreedChain(ctx context.Context, command *fsmpb.ConfirmChain) error {
	if s.cfg.AgreedChain == nil {
		return problem.New(problem.NoBeaconNode,
			"the servers need a beacon node to read the justified epoch: start them with --beacon-api")
	}
	chain, err := s.requireChain()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, agreedChainTimeout)
	defer cancel()
	agreed, err := s.cfg.AgreedChain(ctx)
	if errors.Is(err, beacon.ErrNodesDisagree) {
		return problem.New(problem.WrongState,
			"nothing was confirmed, because %v: "+
				"find out which chain is right, and repair the beacon node that is wrong", err)
	}
	if err != nil {
		return problem.New(problem.WrongState,
			"nothing was confirmed, because all beacon nodes must answer, and one must be synced: %v", err)
	}
	now := chain.timeAt(time.Now())
	command.HeadSlot = agreed.HeadSlot
	command.JustifiedEpoch = agreed.Epoch
	command.PresentSlot = now.Slot
	command.SlotsPerEpoch = now.SlotsPerEpoch
	command.SlotMs = now.SlotMS
	return nil
}

func previewConfirmation(c *httpserver.Call, command *fsmpb.ConfirmChain) (fsm.ChainConfirmed, error) {
	if err := c.Barrier(); err != nil {
		return fsm.ChainConfirmed{}, err
	}
	counts, refusal := c.Node().View().ForeseeConfirmation(command, time.Now().UnixMilli())
	if refusal != nil {
		return counts, refusal
	}
	return counts, nil
}

// assumedSourceOf describes the source epoch that the key's watermark has assumed, if any.
func (s *Service) assumedSourceOf(view *fsm.View, k *fsmpb.Key) wire.AssumedSource {
	h := view.SigningHistory(k.GetPubkey())
	source := wire.AssumedSource{Epoch: httpserver.Int(h.GetAssumedSource())}
	if s.cfg.ChainSummary == nil {
		return source
	}
	chain := cmp.Or(s.cfg.ChainSummary(), &watcher.Summary{}).Outlook.Finality
	if own := chain.WithoutSecondOpinion(); own != chain && s.refusesVotes(view) {
		chain = own
	}
	if assumed.Waits(view, h, chain) {
		pool := assumed.ByPool(view, chain)[view.PoolOf(k)]
		source.Problem = pool.Text() + " " + pool.Advice()
		source.Command = pool.Command()
	}
	return source
}

func (s *Service) refusesVotes(view *fsm.View) bool {
	clock := clockOf(s.cfg.Chain)
	return s.cfg.SigningRefusals != nil &&
		assumed.RefusesVotes(view, s.cfg.SigningRefusals(), clock.Genesis, clock.Epoch(), time.Now())
}
