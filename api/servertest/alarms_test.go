package servertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// alarmScenarios lists the codes of the attention items that each scenario must raise. Any other
// item fails it.
var alarmScenarios = map[string]struct {
	raises string
	play   func(*alarmWorld)
}{
	"an import": {"", func(w *alarmWorld) {
		require.Zero(w, w.day().MissedProposals)
		require.Zero(w, w.day().MissedAttestations)
	}},
	"a new pod needs two epochs for its first attestation": {"", func(w *alarmWorld) {
		w.chain.change(func() { w.ofSigner.Coverage = []shares.Coverage{{Pool: "main", Unserved: 4}} })
		w.run(3)
		w.Must("keys-unserved")
		w.run(2)
	}},
	"scaling and a rolling restart": {"", func(w *alarmWorld) {
		for _, name := range []string{"b", "c", "d"} {
			former := w.pod
			w.join(name)
			w.changeLeader()
			w.run(1)
			w.setPod(former, fsmpb.PoolPod_STATE_UNSPECIFIED)
		}
		w.run(2)
	}},
	"a changed address under a new leader": {"", func(w *alarmWorld) {
		w.setAddress(otherAddress)
		w.changeLeader()
		w.run(2)
		w.block.recipient = otherAddress
		w.run(3)
		require.Zero(w, w.day().PaymentUnknown)
	}},
	"a client keeps the former address": {"block-paid-elsewhere", func(w *alarmWorld) {
		w.setAddress(otherAddress)
		w.run(5)
		require.EqualValues(w, 1, w.day().PaidElsewhere)
	}},
	"a registration races with a changed address": {"signing-failed", func(w *alarmWorld) {
		w.setAddress(otherAddress)
		w.refuse("fee-recipient", 0)
	}},
	"a registration has another address": {"fee-recipient", func(w *alarmWorld) {
		w.refuse("fee-recipient", 0)
		w.correctRefusal()
		w.requireAttention("")
	}},
	"a restarted client registers before its proxy has set the address": {"", func(w *alarmWorld) {
		refusal := wire.SigningRefusals{
			Namespace: "ns",
			Pod:       "a",
			PodUID:    "a",
			Reason:    "fee-recipient",
			First:     time.Now(),
			Last:      time.Now(),
		}
		w.chain.change(func() { w.ofSigner.Refusals = []wire.SigningRefusals{refusal} })
		w.advance(2 * simSlot)
		w.requireAttention("")
		w.correctRefusal()
	}},
	"a relay pays from its own account": {"", func(w *alarmWorld) {
		w.block.recipient = otherAddress
		w.chain.change(func() { w.transactions = []beaconapi.Transaction{{From: [20]byte{3}, To: poolAddress}} })
		w.run(3)
		require.Zero(w, w.day().PaymentUnknown)
	}},
	"a builder pays a stranger": {"block-paid-elsewhere", func(w *alarmWorld) {
		w.block.recipient = otherAddress
		w.chain.change(func() { w.transactions = []beaconapi.Transaction{{From: otherAddress, To: [20]byte{3}}} })
		w.run(3)
		it := w.First("block-paid-elsewhere")
		require.Equal(w, "A builder paid the fees of pool main to another address", it.Title)
		require.Regexp(w, "builder 0x020+ paid 0x030+ instead of 0x010+", it.Text)
	}},
	"a builder only promises to pay": {"", func(w *alarmWorld) {
		w.block = simBlock{recipient: poolAddress, builder: 7, promised: 5}
		w.run(3)
		unkept := w.day().PaymentUnknown
		require.Positive(w, unkept)
		w.chain.change(func() { w.transactions = []beaconapi.Transaction{{From: otherAddress, To: poolAddress}} })
		w.run(3)
		require.Equal(w, unkept, w.day().PaymentUnknown, "these payloads pay")
	}},
	"the chain includes no vote": {"", func(w *alarmWorld) {
		w.includesVotes = false
		w.run(5)
		require.Equal(w, wire.MissReasonChain, w.overview().ChainDuties.Pods[0].Why)
	}},
	"the client stops": {"pool-stopped block-missed proposals-failing", func(w *alarmWorld) {
		w.attests = false
		w.proposes = false
		w.setPod(w.pod, fsmpb.PoolPod_STATE_SILENT)
		w.run(4)
		require.Contains(w, w.overviewPage(), "1 pod does not work")
	}},
	"one block is not published": {"block-missed", func(w *alarmWorld) {
		w.during(&w.publishes, false)
		require.Contains(w, w.First("block-missed").Text, "It was signed")
	}},
	"one block is refused": {"block-missed", func(w *alarmWorld) {
		w.refuseNext(false, "malformed")
		w.during(&w.proposes, false)
		require.Contains(w, w.First("block-missed").Text, "refused to sign it: malformed")
	}},
	"a node restarts after a missed block": {"block-missed", func(w *alarmWorld) {
		w.chain.change(func() { w.ofSigner.Proposals.Since = time.Now().Add(simEpoch) })
		w.during(&w.proposes, false)
		require.Contains(w, w.First("block-missed").Text, "unknown")
	}},
	"the client asks for no block": {"block-missed proposals-failing", func(w *alarmWorld) {
		w.proposes = false
		w.run(2)
		w.changeLeader()
		w.proposes = true
		w.run(3)
		require.Contains(w, w.First("block-missed").Text, "No validator client asked")
		items := w.requireAttention("block-missed") // A block has ended the streak.
		require.Len(w, items, 1)
		require.Contains(w, items[0].Title, "missed 2 blocks")
		require.NotContains(w, w.overviewPage(), `class="big">100 %`, "the day's share counts blocks too")
	}},
	"an outdated client is replaced": {"client-outdated", func(w *alarmWorld) {
		w.chain.change(func() { w.ofSigner.Outdated = []signer.OutdatedPod{{Namespace: "ns", Pod: "a", UID: "a"}} })
		w.run(1)
		w.setPod(w.pod, fsmpb.PoolPod_STATE_UNSPECIFIED)
		w.requireAttention("")
	}},
	"one of two clients misses a fork": {"client-outdated", func(w *alarmWorld) {
		w.join("b")
		w.chain.change(func() { w.ofSigner.Outdated = []signer.OutdatedPod{{Namespace: "ns", Pod: "a", UID: "a"}} })
		w.refuse("fork-version", 0)
		items := w.requireAttention("client-outdated")
		require.Len(w, items, 1)
		require.Equal(w, "ns/a has missed a fork", items[0].Title)
		w.chain.change(func() { w.ofSigner.Outdated = nil })
		w.run(3)
		w.requireAttention("")
	}},
	"requests come late after an outage, and later all the time": {"", func(w *alarmWorld) {
		w.refuse("late-request", simSlot)
		w.Must("signing-failed")
		w.refuse("late-request", time.Minute)
	}},
	"a builder withholds the payloads of blocks with few votes": {"", func(w *alarmWorld) {
		w.block = simBlock{recipient: poolAddress, builder: 7, gwei: 1}
		w.chain.change(func() { w.chain.missHead = 0b0111 })
		w.during(&w.block.withheld, true)
		require.Zero(w, w.day().PaymentUnknown, "five of eight votes oblige it")
		w.chain.change(func() { w.chain.missHead = 0b1111 })
		w.during(&w.block.withheld, true)
		w.run(2)
		require.EqualValues(w, 1, w.day().PaymentUnknown, "four do only if it delivers")
	}},
	"Gloas blocks pay the pool": {"", func(w *alarmWorld) {
		w.block.builder = selfBuilder
		w.run(1)
		w.block = simBlock{recipient: poolAddress, builder: 7, gwei: 1, withheld: true}
		w.run(3)
		require.Zero(w, w.day().PaymentUnknown)
	}},
	"a bid pays another address": {"block-paid-elsewhere", func(w *alarmWorld) {
		w.block = simBlock{recipient: otherAddress, builder: 7, gwei: 1}
		w.run(3)
	}},
	"our own payload pays another address": {"block-paid-elsewhere", func(w *alarmWorld) {
		w.block = simBlock{recipient: otherAddress, builder: selfBuilder}
		w.run(3)
	}},
	"our own payload never comes": {"payload-lost", func(w *alarmWorld) {
		w.block.builder = selfBuilder
		w.during(&w.block.withheld, true)
		require.Contains(w, w.First("payload-lost").Text, "No validator client asked")
		require.EqualValues(w, 1, w.day().LostPayloads)
	}},
	"a builder breaks its promise": {"payload-lost", func(w *alarmWorld) {
		w.block.builder = 7
		w.during(&w.block.withheld, true)
		require.Contains(w, w.First("payload-lost").Text, "builder")
	}},
	"an envelope is refused": {"payload-lost", func(w *alarmWorld) {
		w.block.builder = selfBuilder
		w.refuseNext(true, "fee-recipient")
		w.during(&w.block.withheld, true)
		require.Contains(w, w.First("payload-lost").Text, "refused to sign it: fee-recipient")
		require.Len(w, w.requireAttention("payload-lost"), 1)
	}},
	"a known fork is near and an unknown one is far": {"", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.configure("ZETA_FORK_EPOCH", epochInDays(15))
		w.configure("SLOT_DURATION_MS_ZETA", "2000")
		w.run(1)
		require.Len(w, w.overview().Chain.ScheduledForks, 1)
		require.Regexp(w, `It forks to Gloas on [^.]*\d-01-14 `, w.overviewPage())
	}},
	"Gloas is more than two weeks away": {"", func(w *alarmWorld) {
		w.publishGloas(15)
		w.noteClient(signer.ClientNote{NeedsBuilders: true, LacksBuilderConfig: true})
	}},
	"the only beacon node lacks Gloas, and then has a date that was withdrawn": {
		"fork-unprepared", func(w *alarmWorld) {
			w.publishGloas(13)
			w.run(1)
			w.requireForkCause("Beacon nodes that would leave the chain, because .*: 127.0.0.1")
			require.Len(w, w.overview().Chain.ScheduledForks, 1)
			w.configure("GLOAS_FORK_EPOCH", epochInDays(12))
			w.run(1)
			w.requireForkCause("an earlier date.*: 127.0.0.1")
			w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
			w.run(1)
			w.requireAttention("")
		},
	},
	"Gloas is postponed": {"", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(20))
		w.run(1)
		w.publishGloas(13)
		w.noteClient(signer.ClientNote{NeedsBuilders: true})
	}},
	"a client that registers lacks builders": {"fork-unprepared", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.noteClient(signer.ClientNote{Client: "Vero", NeedsBuilders: true, LacksBuilderConfig: true})
		w.requireForkCause("takes no builders from the proxy: ns/a")
		require.Regexp(w, "^Give Vero .*--builder-urls.*--own-builders. The check", w.First("fork-unprepared").Action)
		w.noteClient(signer.ClientNote{NeedsBuilders: true})
		w.requireForkCause("Pools that register .*: main")
		w.noteClient(signer.ClientNote{})
		w.requireAttention("")
	}},
	"a client lacks builder_config, which says nothing about its date": {"", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.noteClient(signer.ClientNote{LacksBuilderConfig: true, ScheduleUnread: true})
		w.run(4)
		require.Contains(w, w.overviewPage(), "cannot be read: ns/a")
	}},
	"a client takes builders only from its flags": {"builders-not-set", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		for _, c := range [][2]string{
			{"Vero", `^Give Vero .*\(--builder-urls, --builder-max-execution-payment\).*--own-builders.$`},
			{"Nimbus", "^Give Nimbus .*--payload-builder-url,.*--own-builders.$"},
			{"Prysm", "^Give Prysm .*--builder-urls,.*Check its version"},
			{"", `--builder-urls.*--builder\.urls.*--payload-builder-url,.*--payload-builder-urls.*except for Vero`},
		} {
			w.noteClient(signer.ClientNote{Client: c[0], LacksBuilderConfig: true, BuildersError: "404"})
			require.Regexp(w, c[1], w.requireAttention("builders-not-set")[0].Action)
		}
		w.noteClient(signer.ClientNote{Client: "Vero", ScheduleUnread: true})
		w.requireAttention("")
	}},
	"Nimbus ignores the scheduled gas limit": {"fork-unprepared", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.configure("GAS_LIMIT_SCHEDULE", []jsonObject{{"EPOCH": epochInDays(13), "GAS_LIMIT": "200000000"}})
		w.noteClient(signer.ClientNote{Client: "Prysm"})
		w.requireAttention("")
		require.Contains(w, w.overviewPage(), "needs gasLimit for a Nimbus that no proxy has recognized")
		w.noteClient(signer.ClientNote{Client: "Nimbus"})
		w.requireForkCause("without gasLimit whose Nimbus .*: main")
		w.changePool(func(s *fsmpb.PoolSettings) { s.GasLimit = 200e6 })
		w.requireAttention("")
	}},
	"an empty list of builders, a cap of 0 and what is unchecked are only noted": {"", func(w *alarmWorld) {
		require.Empty(w, w.overview().Notes)
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.changePool(func(s *fsmpb.PoolSettings) { s.Bidding = &fsmpb.Bidding{} })
		w.run(1)
		require.Regexp(w,
			"empty list of builders: main.*Not checked: .*fork schedule of validator clients", w.overviewPage())
		w.changePool(func(s *fsmpb.PoolSettings) { s.Bidding.Builders = []*fsmpb.Builder{{Url: "https://a.example"}} })
		w.run(1)
		require.Contains(w, w.overviewPage(), "maxExecutionPaymentGwei is 0: main")
	}},
	"a client has the route of Gloas, but not its date": {"fork-unprepared", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.run(1)
		epoch := uint64(w.overview().Chain.ScheduledForks[0].Epoch)
		for _, other := range []uint64{1<<63 - 1, epoch - 1, 0} {
			w.noteClient(signer.ClientNote{GloasEpoch: &other})
			w.requireForkCause("different date for the fork.*: ns/a")
		}
		w.noteClient(signer.ClientNote{GloasEpoch: &epoch})
		w.requireAttention("")
		require.NotContains(w, w.overviewPage(), "cannot be read: ns/a")
		w.noteClient(signer.ClientNote{ScheduleUnread: true})
		w.requireAttention("")
		require.Contains(w, w.overviewPage(), "cannot be read: ns/a")
	}},
	"Gloas and Heze are both ahead": {"fork-unprepared", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(12))
		w.configure("HEZE_FORK_EPOCH", epochInDays(13))
		w.run(1)
		forks := w.overview().Chain.ScheduledForks
		gloas, heze, never := new(uint64(forks[0].Epoch)), new(uint64(forks[1].Epoch)), new(uint64(1<<63-1))
		w.noteClient(signer.ClientNote{GloasEpoch: gloas, HezeEpoch: never})
		w.requireForkCause("miss every duty.*: ns/a")
		require.Equal(w, "Heze", w.First("fork-unprepared").Object)
		w.noteClient(signer.ClientNote{GloasEpoch: never, HezeEpoch: never})
		require.Len(w, w.requireAttention("fork-unprepared"), 2)
		w.noteClient(signer.ClientNote{GloasEpoch: gloas}) // The proxy is older than 0.13.0.
		w.requireAttention("")
		require.Regexp(w, "^[^.]*cannot be read: ns/a. [^.]*the Heze fork", w.overview().Notes[0])
		w.noteClient(signer.ClientNote{GloasEpoch: gloas, HezeEpoch: heze})
		w.requireAttention("")
		require.NotRegexp(w, "cannot be read: ns/a|no beacon node has a date", w.overviewPage())
	}},
	"Heze is near on a chain that began with Gloas": {"fork-unprepared", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", "0")
		w.configure("HEZE_FORK_EPOCH", epochInDays(13))
		w.noteClient(signer.ClientNote{NeedsBuilders: true, GloasEpoch: new(uint64(0)), HezeEpoch: new(uint64(7))})
		w.requireForkCause("miss every duty.*: ns/a")
	}},
	"a gas limit overrides the schedule": {"", func(w *alarmWorld) {
		w.configure("GLOAS_FORK_EPOCH", epochInDays(13))
		w.changePool(func(s *fsmpb.PoolSettings) { s.GasLimit = 60e6 })
		w.run(1)
		w.Must("fork-unprepared")
		w.configure("GAS_LIMIT_SCHEDULE", []jsonObject{{"EPOCH": epochInDays(13), "GAS_LIMIT": "200000000"}})
		w.run(1)
		w.requireForkCause("overrides the network's gas limit of 200000000: main")
		require.NotRegexp(w, "(?i)remove", w.First("fork-unprepared").Action)
		w.changePool(func(s *fsmpb.PoolSettings) { s.GasLimit = 0 })
		w.requireAttention("")
	}},
	"a client refuses its builders": {"", func(w *alarmWorld) {
		w.noteClient(signer.ClientNote{BuildersError: "the cap is too high"})
		w.Must("builders-not-set")
		w.run(4)
		require.Contains(w, w.First("builders-not-set").Text, "the cap is too high")
	}},
	"a client refuses its gas limit": {"", func(w *alarmWorld) {
		w.noteClient(signer.ClientNote{SettingsError: "set the gas limit: no builder"})
		w.Must("setting-refused")
		w.run(4)
		require.Equal(w, "ns/a", w.First("setting-refused").Object)
		require.Contains(w, w.First("setting-refused").Text, "set the gas limit: no builder")
		w.noteClient(signer.ClientNote{})
		w.requireAttention("")
	}},
	"an unknown fork shortens the slots": {"fork-unknown slot-length", func(w *alarmWorld) {
		w.configure("ZETA_FORK_EPOCH", epochInDays(13))
		w.configure("SLOT_DURATION_MS_ZETA", "2000")
		w.run(1)
	}},
	"an unknown fork has begun": {"fork-unknown", func(w *alarmWorld) {
		w.configure("ZETA_FORK_EPOCH", "0")
		w.run(1)
	}},
	"a schedule shortens the slots": {"slot-length", func(w *alarmWorld) {
		w.configure("SLOT_SCHEDULE", []jsonObject{{"EPOCH": epochInDays(1), "SLOT_DURATION_MS": "2000"}})
		w.run(1)
	}},
	"the chain does not finalize": {"chain-not-finalizing", func(w *alarmWorld) {
		w.finalizes = false
		w.run(4)
		w.requireAttention("")
		w.run(1)
	}},
}

func epochInDays(days uint64) string { return decimalOf(days * uint64(24*time.Hour/simEpoch)) }

func (w *alarmWorld) overviewPage() string {
	return w.pageText("/ui/overview", withBearer(w.tokens[access.RoleOperator]))
}

// refuse reports that the signer has refused requests of pod a for some time, until now.
func (w *alarmWorld) refuse(reason string, lasted time.Duration) {
	refusal := wire.SigningRefusals{
		Namespace: "ns",
		Pod:       "a",
		PodUID:    "a",
		Reason:    reason,
		First:     time.Now().Add(-lasted),
		Last:      time.Now(),
	}
	w.chain.change(func() { w.ofSigner.Refusals = []wire.SigningRefusals{refusal} })
	w.run(1)
}

func (w *alarmWorld) correctRefusal() {
	w.chain.change(func() {
		w.ofSigner.Refusals = slices.Clone(w.ofSigner.Refusals)
		w.ofSigner.Refusals[0].Corrected = true
	})
	w.run(1)
}

// requireForkCause requires one item, whose text has this cause and no other.
func (w *alarmWorld) requireForkCause(pattern string) {
	items := w.requireAttention("fork-unprepared")
	require.Len(w, items, 1)
	require.Regexp(w, `UTC\. [^.]*`+pattern+`[^ ]* Not checked: `, items[0].Text)
}

func TestScenariosRaiseExactlyTheirAlarms(t *testing.T) {
	t.Parallel()
	for name, scenario := range alarmScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				w := newAlarmWorld(h)
				w.Must(strings.Fields(scenario.raises)...)
				scenario.play(w)
				require.NoError(w, w.Verdict())
			})
		})
	}
}

func TestBlocksMissedWhileAnImportStartsNeedNoAttention(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newImportingWorld(h)
		w.run(1)
		w.startClient()
		require.Equal(w, wire.MissReasonStarting, w.overview().ChainDuties.MissedProposals[0].Why)
		require.NoError(w, w.Verdict())
	})
}

func TestAlarmJudgeFindsFalseEarlyAndMissingAlarms(t *testing.T) {
	t.Parallel()
	var judge apitest.Alarms
	judge.May("by-chance")
	judge.See(wire.Attention{Items: []wire.AttentionItem{{Code: "by-chance"}, {Code: "early"}, {Code: "wrong"}}})
	judge.Must("early", "silent")
	require.Regexp(t, `^false alarm early.*\nfalse alarm wrong.*\nmissing alarm silent$`, judge.Verdict().Error())
}

func TestKeyShowsItsPlaceInTheDepositQueue(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.importKey(9)
		key := fmt.Sprintf("0x%x", simKey(9))
		ours := validator.DepositData{PublicKey: validator.PublicKey(simKey(9)), AmountGwei: 32e9}
		foreign := validator.DepositData{PublicKey: validator.PublicKey(simKey(10)), AmountGwei: 32e9}
		w.chain.change(func() {
			w.chain.Deposits = append(slices.Repeat([]validator.DepositData{foreign}, 80), ours, foreign, ours)
		})
		// Eight deposits leave the queue in each epoch.
		expected := w.genesis.Add(time.Duration(w.slot/simSlots+11) * simEpoch).UTC()
		w.run(1)
		require.Equal(w, wire.QueuePlace{Place: 81, Length: 83, Expected: expected},
			read[wire.Key](w.T, w.get("/v1/keys/"+key)).DepositQueue)
		require.Equal(w, wire.QueueFigures{Keys: 1, Length: 83, LastExpected: expected}, w.overview().Deposits.Queue)
		require.Contains(w, w.overviewPage(), "1 key waits in the chain")
		require.Zero(w, w.overview(w.limitedToken(access.RoleViewer, []string{"other"}, nil)).Deposits.Queue)
		w.chain.change(func() { w.chain.Deposits = nil })
		w.run(1)
		require.Zero(w, w.overview().Deposits.Queue)
	})
}
