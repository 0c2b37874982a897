package duty

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

var update = flag.Bool("update", false, "write testdata/answers.txt again")

const answersHeader = `# What each reader says about one imported key in one epoch. The columns are:
#   the scene: holder, its age, pause, signing history, status
#   the key's cell and its holder's cell in the grid
#   its health while the chain is not read, and while it is
#   the scan for silent keys
#   what a shared pool expects of its pods
#   the reason, if the chain lacks an attestation that it had assigned
# TestAnswersAsRecorded compares this file, and rewrites it with -update.
`

var outcomeNames = [NumOutcomes]string{
	"attests", "missing", "paused", "never-signed", "unseen", "starting", "not-active", "exited",
}

// answers has what the readers of the record say about a scene.
type answers struct{ key, row, health, healthOnChain, silent, share, why string }

func (w *world) judge(isChainRead bool) *Judge {
	now := Moment{At: w.now(), Clock: clock, IsChainRead: isChainRead, LastCurrent: w.now()}
	return NewJudge(w.View(), w.ledger.Past(), now)
}

func (w *world) review(epoch uint64) *Review {
	w.ledger.Past().Follow(w.View(), w.now(), clock.Epoch)
	return &Review{
		View: w.View(), Clock: beaconapi.Clock{Genesis: clock.Genesis, Slot: slotTime, PerEpoch: slots},
		Epoch: epoch, Past: w.ledger.Past(), Ledger: w.ledger,
	}
}

func (w *world) healthOf(k *fsmpb.Key, isChainRead bool) string {
	if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
		return "-"
	}
	j := w.judge(isChainRead)
	u := j.UserOfKey(k)
	var names []string
	for o, n := range j.ResultOf(k, u).PausedBy(u.Pause).Count {
		if n > 0 {
			names = append(names, outcomeNames[o])
		}
	}
	return strings.Join(names, ",")
}

func stateOfFirst(cells []Cell) string {
	if len(cells) == 0 {
		return "-"
	}
	return string(cells[0].State)
}

func shareOf(view *fsm.View, k *fsmpb.Key) string {
	switch e := OfKey(view, k.GetPubkey()); {
	case k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED:
		return "-"
	case e.IsDue():
		return "due"
	case e.IsActive():
		return "paused"
	case e.Duty == Unproven:
		return "maybe"
	}
	return "none"
}

func (s scene) answers(t *testing.T) answers {
	t.Helper()
	var scan SilentScan
	w := s.play(t, func(w *world) { scan.Update(w.judge(false), false) })
	k := w.View().Key(pubkey(0))
	holder := Holder{fsm.DefaultPool, "default", "a"}
	if s.holder == "shared" {
		holder = Holder{Pool: "main"}
	}
	a := answers{
		key: stateOfFirst(w.key(0, judgedEpoch)), row: stateOfFirst(w.ledger.Row(holder, judgedEpoch, w.now())),
		health: w.healthOf(k, false), healthOnChain: w.healthOf(k, true), silent: "-", share: shareOf(w.View(), k),
		why: "-",
	}
	if len(scan.Groups) > 0 {
		a.silent = "reported"
	} else if len(scan.Keys) > 0 {
		a.silent = "counted"
	}
	const slot = judgedEpoch*slots + 2
	if r := w.review(judgedEpoch); s.status != "-" && r.IsOurs(k, slot) {
		a.why = cmp.Or(r.whyMissed(k, slot), "unknown")
	}
	return a
}

// requireAgreement checks what must hold between the readers, whatever is recorded.
func (a answers) requireAgreement(t *testing.T, s scene) {
	t.Helper()
	if a.health == "not-active" || a.health == "exited" {
		require.NotContains(t, []string{a.key, a.row}, string(Missed), s)
		require.Equal(t, "-", a.silent, s)
		require.Contains(t, []string{"-", "none"}, a.share, s)
	}
	if a.silent != "-" {
		require.Contains(t, []string{"missing", "never-signed"}, a.health, s)
	}
	if a.health == "missing" {
		require.Contains(t, []string{"-", "due"}, a.share, s)
		require.NotContains(t, []string{a.key, a.row}, string(Done), s)
		require.False(t, IsExcuse(a.why), s)
	}
}

func TestAnswersAsRecorded(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	for s := range allScenes() {
		a := s.answers(t)
		a.requireAgreement(t, s)
		_, _ = fmt.Fprintf(table, "%s\t| %s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			s, a.key, a.row, a.health, a.healthOnChain, a.silent, a.share, a.why)
	}
	require.NoError(t, table.Flush())
	const file = "testdata/answers.txt"
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(answersHeader+text.String()), 0o644))
	}
	recorded, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(recorded), answersHeader+text.String())
}
