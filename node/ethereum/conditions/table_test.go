package conditions

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestConditionTableHasEveryCell(t *testing.T) {
	t.Parallel()
	codes := make(map[string]bool)
	for c := range conditionCount {
		s := sentences[c]
		require.NotEmpty(t, s.code, "condition %d has no code in sentences.go", c)
		require.NotEmpty(t, s.text, "condition %s has no text in sentences.go", s.code)
		require.NotContains(t, codes, s.code)
		codes[s.code] = true
		for op := range operationCount {
			require.NotEmpty(t, table[c][op], "table.go does not decide condition %s for operation %d", s.code, op)
		}
	}
}

func TestManyKeysShareOneFinding(t *testing.T) {
	t.Parallel()
	view := fsm.New().View()
	retiredFor := func(reason string) Facts {
		return Facts{
			View:         view,
			Key:          &fsmpb.Key{State: fsmpb.KeyState_KEY_STATE_RETIRED, RetiredReason: reason},
			IncomingGwei: 1.5e9,
		}
	}
	keys := []Facts{retiredFor("{pool} %s"), retiredFor("exited"), retiredFor("exited")}
	require.Equal(t, "the key is retired (exited (2 keys), {pool} %s (1 key))", Check(Export, keys...)[0].Text)
	findings := Check(Exit, keys...)
	require.Len(t, findings, 1)
	require.Len(t, findings[0].Keys, 3)
	require.Contains(t, findings[0].Text, "4.5 ETH")
}

func TestStakeChangesWarnOfWhatTheChainDoesNotShow(t *testing.T) {
	t.Parallel()
	view := fsm.New().View()
	left := Recorded(view, &fsmpb.Key{State: fsmpb.KeyState_KEY_STATE_RETIRED, RetiredReason: fsm.RetiredExported})
	left.IncomingGwei = 1
	for _, op := range []Operation{Exit, ExitRequest, Source} {
		require.Regexp(t, "exported.*will arrive", strings.Join(Warnings(op, left), " "))
		require.Empty(t, Refusal(op, left))
	}
	leaked := Recorded(view, &fsmpb.Key{Proof: &fsmpb.Proof{Check: fsmpb.Proof_CHECK_CONTRADICTED}})
	for _, op := range []Operation{TopUp, Target} {
		require.Contains(t, Warnings(op, leaked)[0], "elsewhere")
	}
}

func TestExportNamesAQuarantine(t *testing.T) {
	t.Parallel()
	key := Recorded(fsm.New().View(), &fsmpb.Key{State: fsmpb.KeyState_KEY_STATE_RESTING})
	require.Regexp(t, "quarantined.*refused until", strings.Join(Warnings(Export, key), " "))
}

// A range of the seed with a wrong end names the validators of another team.
func TestExitWarnsOfAnAdoptedKeyThatIsRetired(t *testing.T) {
	t.Parallel()
	view := fsm.New().View()
	key := &fsmpb.Key{State: fsmpb.KeyState_KEY_STATE_RETIRED, RetiredReason: fsm.RetiredOperator}
	require.Empty(t, Check(Exit, Recorded(view, key)))

	key.Adopted = &fsmpb.Stake{}
	found := Check(Exit, Recorded(view, key))
	require.Len(t, found, 1)
	require.Equal(t, Warn, found[0].Decision)
	require.Contains(t, found[0].Text, "adopted and retired")
}
