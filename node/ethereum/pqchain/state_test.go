package pqchain

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/hezesim"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestStateIsReadOnlyWhenALogGivesAReason(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*beacontest.Node){
		"SSZ":  func(*beacontest.Node) {},
		"JSON": func(n *beacontest.Node) { n.Heze.JSONOnly = true },
		"mainnet's preset": func(n *beacontest.Node) {
			n.Heze.Preset = hezesim.Mainnet()
			n.Heze.Preset.SlotsPerEpoch = 4
			for name := range n.Heze.Preset.Constants() {
				delete(n.Spec, name)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, chaintest.Crossing)
			s.beacon.Set(change)
			target, source := s.ours(alice), s.ours(alice)
			s.register(bob, s.foreign(bob), 9)
			s.finalize()
			s.round()
			key := s.register(alice, target, 1)
			consolidation := s.consolidate(alice, source, target)
			s.round()
			s.requireRow(target, key, nil)
			require.Zero(t, s.stateReads())

			s.finalize()
			s.round()
			s.requireRow(target, key, key)
			s.requireRow(source, consolidation, consolidation)
			require.EqualValues(t, 8, s.View().PQChain().GetStateSlot())
			require.Equal(t, 1, s.stateReads())

			before := s.proposals
			s.finalize()
			s.round()
			s.newLeader()
			s.round()
			require.Zero(t, s.stateReads())
			require.Equal(t, before, s.proposals)
			s.refresh()
			s.refresh()
			require.Equal(t, 1, s.stateReads())
		})
	}
}

// The execution client has finalized every request long before the beacon state has processed it.
func TestRequestIsIgnoredOnlyAfterTheStateHasProcessedIt(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	s.beacon.Set(func(n *beacontest.Node) { n.Spec["MAX_VALIDATOR_PQ_REGISTRATION_REQUESTS_PER_PAYLOAD"] = "2" })
	target, keyless, good, bad := s.ours(alice), s.ours(alice), s.ours(alice), s.ours(alice)
	key := s.register(alice, target, 1)
	for range 3 {
		s.queue(bob, s.foreign(bob), target)
	}
	s.chain.Backend.Commit()
	works := s.consolidate(alice, good, target)
	s.queue(bob, s.foreign(bob), target)
	s.chain.Backend.Commit()
	fails := s.consolidate(alice, bad, keyless)
	s.growTo(32)

	processUpTo := func(block uint64) {
		s.finalizeBeacon(block)
		s.round()
	}
	processUpTo(chaintest.BogotaBlock - 1)
	s.requireRow(target, key, nil)
	processUpTo(chaintest.BogotaBlock + 1)
	s.requireRow(target, key, key)
	s.requireRow(good, works, nil)
	processUpTo(chaintest.BogotaBlock + 2)
	s.requireRow(good, works, works)
	s.requireRow(bad, fails, nil)
	processUpTo(chaintest.BogotaBlock + 3)
	require.Equal(t, "its target has not registered a key", s.ignored(bad))

	s.stateReads()
	s.newLeader()
	processUpTo(32)
	require.NotEmpty(t, s.ignored(bad), "a new leader keeps the verdict")
	require.Zero(t, s.stateReads())
	s.consolidate(alice, bad, keyless)
	s.round()
	s.requireRow(bad, fails, nil)
}

func TestIgnoredRequestSaysWhy(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	target, exiting, pending, late := s.ours(alice), s.ours(alice), s.ours(alice), s.ours(alice)
	s.register(alice, target, 1)
	s.register(alice, pending, 2)
	s.setStatus(exiting, "active_exiting")
	s.setStatus(pending, "pending_queued")
	want := map[string]string{}
	into := func(target []byte, reason string) {
		source := s.ours(alice)
		s.consolidate(alice, source, target)
		want[string(source)] = reason
	}
	into(exiting, "its target is exiting")
	into(pending, "its target is not active")
	into(pubkeyOf(999), "its target is not in the beacon state")
	into(late, "its target may have been")
	s.register(alice, late, 3)
	twin, own, queued := s.ours(alice), s.ours(alice), s.ours(alice)
	s.register(alice, twin, 1)
	s.consolidate(alice, own, own)
	s.consolidate(alice, exiting, target)
	s.consolidate(alice, queued, target)
	s.setStatus(queued, "")
	want[string(twin)] = "validator 0 has registered the same key"
	want[string(own)] = "its own target"
	want[string(exiting)] = "the validator is exiting"
	want[string(queued)] = "the validator is not in the beacon state"
	s.finalize()
	s.round()
	for pubkey, reason := range want {
		require.Contains(t, s.ignored([]byte(pubkey)), reason)
		require.Nil(t, s.row([]byte(pubkey)).GetRegistered())
	}
}

func TestRepeatThatFailsDoesNotHideTheRequestBeforeIt(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	target, source := s.ours(alice), s.ours(alice)
	s.register(alice, target, 1)
	s.consolidate(alice, source, target)
	s.finalize()
	s.round()
	between := s.register(alice, source, 2)
	s.consolidate(alice, source, target)
	s.setStatus(target, "active_exiting")
	s.finalize()
	s.round()
	require.Equal(t, between.GetPublicKey(), s.row(source).GetRegistered().GetPublicKey())
	require.Contains(t, s.ignored(source), "its target is exiting")
}

func TestForeignTargetIsKeptCurrent(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	source, target := s.ours(alice), s.foreign(bob)
	key := s.register(bob, target, 1)
	s.round()
	s.consolidate(alice, source, target)
	s.round()
	s.requireRow(target, key, nil)
	owner := credentialsOf(bob)
	require.Equal(t, owner[12:], s.row(target).GetAsTarget().GetOwner())
	s.finalize()
	s.round()
	s.requireRow(target, key, key)

	other := s.foreign(bob)
	s.register(bob, other, 2)
	movedOn := s.consolidate(bob, target, other)
	s.finalize()
	s.round()
	s.requireRow(target, movedOn, movedOn)
	require.False(t, s.row(target).GetAsTarget().GetEnded())
	s.setStatus(target, "active_exiting")
	s.round()
	require.True(t, s.row(target).GetAsTarget().GetEnded())
}

func TestImportedKeyGetsItsRegistration(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*scene){withFlag, withoutExecution} {
		s := newScene(t, chaintest.Osaka, change)
		source, target := s.foreign(alice), s.foreign(bob)
		key := s.register(bob, target, 1)
		s.consolidate(alice, source, target)
		s.finalize()
		s.refresh()
		s.importKey(source)
		s.round()
		require.Equal(t, target, s.row(source).GetRegistered().GetTarget())
		require.Equal(t, key.GetVrfRoot(), s.row(target).GetRegistered().GetVrfRoot())
		require.NotEmpty(t, s.row(target).GetAsTarget().GetOwner())
	}
}

func TestWithoutLogsStateIsReadEverySixHoursOnceThereIsARequest(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing, withoutExecution)
	pubkey := s.ours(alice)
	s.finalize()
	s.round()
	require.Zero(t, s.stateReads(), "no request is open")

	(&statetest.Izar{State: s.State}).Build(pubkey)
	order := &fsmpb.PQOrder{Pubkey: pubkey, Request: statetest.KeyRequest(pubkey, 0)}
	s.Must(fsmpb.NewCommand(&fsmpb.IssuePQRequests{Orders: []*fsmpb.PQOrder{order}}))
	s.round()
	require.Equal(t, 1, s.stateReads())
	readAgo := func(age time.Duration) int {
		s.finalize()
		position := &fsmpb.PQChain{StateWallMs: time.Now().Add(-age).UnixMilli()}
		s.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Chain: position}))
		s.newLeader()
		s.round()
		return s.stateReads()
	}
	require.Zero(t, readAgo(statePeriod-time.Minute))
	require.Equal(t, 1, readAgo(statePeriod))
	(&statetest.Izar{State: s.State}).Finalize(pubkey, order.GetRequest())
	require.Equal(t, 1, readAgo(statePeriod), "the owner can still replace it")
}

func TestFaultyBeaconNodeDecidesNothing(t *testing.T) {
	t.Parallel()
	spoil := func(change func(string) string) func(*beacontest.Node) {
		return func(n *beacontest.Node) {
			n.Spoil = func(path, body string) string {
				if strings.HasSuffix(path, statePath) {
					return change(body)
				}
				return body
			}
		}
	}
	asJSON := func(old, replacement string) func(*beacontest.Node) {
		return func(n *beacontest.Node) {
			n.Heze.JSONOnly = true
			spoil(func(body string) string { return strings.Replace(body, old, replacement, 1) })(n)
		}
	}
	s := newScene(t, chaintest.Crossing)
	pubkey := s.ours(alice)
	key := s.register(alice, pubkey, 1)
	s.finalize()
	s.beacon.Set(func(n *beacontest.Node) { n.IgnoreRules = true })
	healthy, heze := s.beacon.State, *s.beacon.Heze
	for want, fault := range map[string]func(*beacontest.Node){
		"it is syncing":      func(n *beacontest.Node) { n.Syncing = true },
		"has not verified":   func(n *beacontest.Node) { n.Optimistic = true },
		"chain ID 1,":        func(n *beacontest.Node) { n.Network.ChainID = 1 },
		"validators root":    func(n *beacontest.Node) { n.Heze.ValidatorsRoot[0] = 1 },
		"has only finalized": func(n *beacontest.Node) { n.Heze.Slot++ },
		"Heze has changed":   func(n *beacontest.Node) { n.Heze.Preset.PayloadCommittee++ },
		"serves the debug routes": func(n *beacontest.Node) {
			n.Intercept = beacontest.Refuse(statePath, http.StatusNotFound)
		},
		"the state ends before": spoil(func(body string) string { return body[:len(body)-100] }),
		"or its registrations":  asJSON("validator_pq_registrations", "renamed"),
		"lacks a field":         asJSON("target_index", "renamed"),
		"does not say":          asJSON(`"execution_optimistic":false`, `"execution_optimistic":true`),
		"a second registration": func(n *beacontest.Node) {
			n.Heze.Registrations = slices.Repeat(n.Heze.Registrations, 2)
		},
		"execution client is offline": func(n *beacontest.Node) {
			n.After = func(q beacontest.Request) {
				n.ExecutionOffline = n.ExecutionOffline || strings.HasSuffix(q.Path, statePath)
			}
		},
		"lacks block": func(n *beacontest.Node) {
			n.Heze.LatestBlockHash[0]++
			n.Heze.Registrations = nil
		},
	} {
		s.beacon.Set(fault)
		s.newLeader()
		require.ErrorContains(t, s.try(forOperator), want)
		s.requireRow(pubkey, key, nil)
		s.beacon.Set(func(n *beacontest.Node) {
			n.State, *n.Heze, n.Faults, n.After = healthy, heze, beacontest.Faults{}, nil
		})
	}
	s.newLeader()
	s.round()
	s.requireRow(pubkey, key, key)
}

func TestOlderStateRemovesNoRegistration(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	pubkey := s.ours(alice)
	s.finalize()
	older := *s.beacon.Heze
	key := s.register(alice, pubkey, 1)
	s.finalize()
	s.round()
	s.beacon.Set(func(n *beacontest.Node) { n.Heze = &older })
	s.newLeader()
	require.ErrorIs(t, s.try(forOperator), beaconapi.ErrSyncing)
	s.requireRow(pubkey, key, key)
}

func TestHangingStateIsAbandonedAndNotRetriedAtOnce(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	pubkey := s.ours(alice)
	key := s.register(alice, pubkey, 1)
	s.finalize()
	// It sends the start of a state, and then nothing.
	hanging := porttest.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, statePath) {
			s.beacon.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(make([]byte, 8))
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(hanging.Close)
	s.cfg.Beacon.URL, s.cfg.Beacon.Every = hanging.URL, time.Hour
	s.cfg.Beacon.HTTP = &http.Client{Transport: patientTransport{new(http.Transport)}}
	s.cfg.Beacon.Timeout = 20 * time.Millisecond
	s.newLeader()
	require.ErrorContains(t, s.try(routine), "has stopped sending")
	s.requireRow(pubkey, key, nil)
	failure := s.reader.stateErr
	require.ErrorIs(t, s.try(routine), failure)
	require.Equal(t, 1, s.reader.stateFailures)
}

// patientTransport lets only the request for the hanging state time out, however slow the machine
// is.
type patientTransport struct{ *http.Transport }

func (p patientTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, statePath) {
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	return p.Transport.RoundTrip(r)
}
