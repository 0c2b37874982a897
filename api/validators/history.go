package validators

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxExportedKeys is the maximum number of keys in one request.
	maxExportedKeys = 1000
	// maxImportAttempts limits how often the import of a slashing protection file is tried. An
	// attempt fails if a pod gets one of the keys after the file was checked, but before the import
	// command is applied.
	maxImportAttempts = 5
)

func (s *Service) requireChain() (*Chain, error) {
	if s.cfg.Chain == nil {
		return nil, problem.New(problem.NoWatermarks, "the servers do not know the beacon chain: "+
			"start them with --network, "+
			"or for a custom network with --genesis-time and --genesis-validators-root")
	}
	return s.cfg.Chain, nil
}

// importHistory merges a slashing protection file into the histories of known keys.
func (s *Service) importHistory(c *httpserver.Call) (httpserver.Answer, error) {
	chain, err := s.requireChain()
	if err != nil {
		return httpserver.Answer{}, err
	}
	now := time.Now()
	clocks := []epochClock{{"the leader's clock", chain.epochAt(now)}}
	if c.Query.Has("time") {
		seconds, err := strconv.ParseInt(c.Query.Get("time"), 10, 64)
		if err != nil || seconds < 1 || seconds > math.MaxInt32*100 {
			return httpserver.Answer{}, problem.BadField("time", "%s is not a time in Unix seconds",
				problem.Quote(c.Query.Get("time")))
		}
		clocks = append(clocks, epochClock{"the caller's clock", chain.epochAt(time.Unix(seconds, 0))})
	}
	data, err := httpserver.RawBody(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	file, err := signinghistory.Decode(data)
	if err != nil {
		return httpserver.Answer{}, problem.New(problem.MalformedBody, "%v", err)
	}
	if file.GenesisValidatorsRoot != chain.GenesisValidatorsRoot {
		return httpserver.Answer{}, problem.New(problem.OtherChain,
			"genesis_validators_root is %s in the file, but %s in this cluster: "+
				"use the file of a validator on this cluster's chain",
			httpserver.Hex(file.GenesisValidatorsRoot[:]), httpserver.Hex(chain.GenesisValidatorsRoot[:]))
	}
	for attempt := 1; ; attempt++ {
		if err := c.Barrier(); err != nil {
			return httpserver.Answer{}, err
		}
		results, command := chain.planImport(c.Node().View(), file, clocks)
		if len(command.GetHistories()) > 0 {
			_, err = c.Propose(fsmpb.NewCommand(command))
		}
		if errors.Is(err, fsm.Refused(fsm.KeyInUse)) && attempt < maxImportAttempts {
			continue
		}
		return httpserver.OK(results), err
	}
}

// epochClock is the current epoch according to one host: the leader or the caller. An import is
// checked against both clocks, because either one can be wrong.
type epochClock struct {
	name  string
	epoch uint64
}

func (c Chain) epochAt(t time.Time) uint64 {
	return uint64(c.slotAt(t) / c.SlotsPerEpoch) //nolint:gosec // not negative
}

// planImport decides for each key in the file whether its history can be imported. It returns these
// results, and the command that imports the accepted histories.
func (c Chain) planImport(
	view *fsm.View, file *signinghistory.File, clocks []epochClock,
) (wire.ImportedHistories, *fsmpb.ImportHistory) {
	results := wire.ImportedHistories{Keys: make([]wire.ImportedHistory, len(file.Keys))}
	command := &fsmpb.ImportHistory{}
	for i, k := range file.Keys {
		r := wire.ImportedHistory{Pubkey: k.PublicKey.String(), Result: wire.HistoryResultImported}
		known := view.Key(k.PublicKey[:])
		r.Reason = c.rejectHistory(view, known, k, clocks)
		switch {
		case known == nil:
			r.Result = wire.HistoryResultUnknown
		case r.Reason != "":
			r.Result = wire.HistoryResultRejected
		default:
			command.Histories = append(command.Histories, importedHistory(k))
		}
		results.Keys[i] = r
	}
	return results, command
}

// rejectHistory returns why a key's history must not be imported, or "" if it may be. The stored
// history never moves backward, so an epoch far in the future would block the key permanently.
func (c Chain) rejectHistory(view *fsm.View, known *fsmpb.Key, k signinghistory.Key, clocks []epochClock) string {
	h := known.GetHolder()
	if known.GetState() == fsmpb.KeyState_KEY_STATE_SHARED {
		return "the pods of a shared pool sign with this key: move it to another pool first"
	}
	if known.GetState() == fsmpb.KeyState_KEY_STATE_HELD && view.Allocation(h.GetNamespace(), h.GetName()).GetRemote() {
		return fmt.Sprintf("pod %s signs with this key through the remote signer: "+
			"release the pod's keys first", h.FullName())
	}
	last := k.LastEpoch(uint64(c.SlotsPerEpoch)) //nolint:gosec // positive
	for _, clock := range clocks {
		if last > clock.epoch+1 {
			return fmt.Sprintf(
				"the file has epoch %d, but the current epoch is %d according to %s: "+
					"correct the clock, or use another file",
				last, clock.epoch, clock.name)
		}
	}
	return ""
}

func importedHistory(k signinghistory.Key) *fsmpb.SigningHistory {
	h := &fsmpb.SigningHistory{Pubkey: k.PublicKey[:]}
	if b := k.Block; b != nil {
		h.Block = &fsmpb.SignedBlock{Slot: b.Slot, SigningRoot: b.Root}
	}
	if a := k.Attestation; a != nil {
		h.Attestation = &fsmpb.SignedAttestation{Source: a.Source, Target: a.Target, SigningRoot: a.Root}
	}
	return h
}

// exportHistory answers with a slashing protection file.
func (s *Service) exportHistory(c *httpserver.Call, body wire.HistoryExport) (httpserver.Answer, error) {
	chain, err := s.requireChain()
	if err != nil {
		return httpserver.Answer{}, err
	}
	pubkeys, err := pubkeyList(body.Pubkeys, maxExportedKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	now := chain.timeAt(time.Now())
	file := &signinghistory.File{GenesisValidatorsRoot: chain.GenesisValidatorsRoot}
	for _, pubkey := range pubkeys {
		k := view.Key(pubkey)
		if k == nil {
			return httpserver.Answer{}, problem.New(problem.NotFound, "key %s does not exist", httpserver.Hex(pubkey))
		}
		if !body.Force && mayStillSign(view, k) {
			return httpserver.Answer{}, problem.New(problem.KeyInUse, "key %s is %s and its holder may still sign, "+
				"so the file would be outdated at once: "+
				"stop the validator and release its keys first, or use force",
				httpserver.Hex(pubkey), keyState(k.GetState()))
		}
		h := view.HistoryForOthers(k, body.ExportID, now)
		file.Keys = append(file.Keys, exportedHistory(h))
	}
	return httpserver.OK(file), nil
}

// mayStillSign reports whether a key is in use, or is in quarantine without proof that its last
// holder has terminated.
func mayStillSign(view *fsm.View, k *fsmpb.Key) bool {
	switch k.GetState() { //nolint:exhaustive // keys in other states have no holder
	case fsmpb.KeyState_KEY_STATE_HELD, fsmpb.KeyState_KEY_STATE_SHARED:
		return true
	case fsmpb.KeyState_KEY_STATE_RESTING:
		h := k.GetHolder()
		return k.GetProof() == nil && view.Allocation(h.GetNamespace(), h.GetName()).GetProof() == nil
	}
	return false
}

func exportedHistory(h *fsmpb.SigningHistory) signinghistory.Key {
	k := signinghistory.Key{PublicKey: validator.PublicKey(h.GetPubkey())}
	if b := h.GetBlock(); b != nil {
		k.Block = &signinghistory.Block{Slot: b.GetSlot(), Root: b.GetSigningRoot()}
	}
	if a := h.GetAttestation(); a != nil {
		k.Attestation = &signinghistory.Attestation{
			Source: a.GetSource(),
			Target: a.GetTarget(),
			Root:   a.GetSigningRoot(),
		}
	}
	return k
}
