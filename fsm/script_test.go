package fsm

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The files script_*_test.go interpret the scripts in testdata/rules, whose README.md explains the
// commands. The interpreter decides nothing: it builds log entries, and prints what the state
// machine answers and stores.

const rulesFolder = "testdata/rules"

// quarantineMS is the wait after a proof, which a server takes from --rest-after-proof.
const quarantineMS = uint64(10 * time.Minute / time.Millisecond)

// scriptCommands has the function of each command. It reads the arguments, and returns the answer.
var scriptCommands = map[string]func(*script) string{
	"new-cluster": (*script).newCluster,
	"new-leader":  (*script).newLeader,
	"wait":        (*script).wait,
	"wait-until":  (*script).waitUntil,
	"jump-clock":  (*script).jumpClock,

	"allocate":        (*script).allocate,
	"allocate-remote": (*script).allocateRemote,
	"release":         (*script).release,
	"withdraw":        (*script).withdraw,
	"fence":           (*script).fence,
	"lease":           (*script).lease,
	"kubernetes":      (*script).kubernetes,
	"join":            (*script).join,

	"gate":            (*script).gate,
	"keystore":        (*script).keystore,
	"export":          (*script).export,
	"import":          (*script).importKeys,
	"confirm-stopped": (*script).confirmStopped,
	"waive-deposit":   (*script).waiveDeposit,
	"chain":           (*script).chain,
	"retire":          (*script).retire,
	"pause":           (*script).pause,
	"resume":          (*script).resume,
	"pool":            (*script).pool,
	"move":            (*script).move,

	"generate":        (*script).generate,
	"sign-deposit":    (*script).signDeposit,
	"replace-deposit": (*script).replaceDeposit,
	"deposit":         (*script).deposit,
	"pay":             (*script).pay,
	"stop-deposits":   (*script).stopDeposits,
	"resume-deposits": (*script).resumeDeposits,

	"attest":  (*script).attest,
	"propose": (*script).propose,
	"history": (*script).history,

	"confirm-chain": (*script).confirmChain,

	"create-cloud": (*script).createCloud,
	"cloud":        (*script).cloud,
	"install-key":  (*script).installKey,
	"record-csr":   (*script).recordCSR,
	"certificate":  (*script).certificate,
	"kubeconfig":   (*script).kubeconfig,

	"backup":             (*script).backup,
	"restore":            (*script).restore,
	"search-deposits":    (*script).searchDeposits,
	"allow-replacements": (*script).allowReplacements,
	"confirm":            (*script).confirm,
}

func TestRules(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob(filepath.Join(rulesFolder, "*.txt"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			s := &script{t: t}
			datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string { return s.run(d) })
		})
	}
}

func TestRulesReadmeExplainsEveryCommand(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile(filepath.Join(rulesFolder, "README.md"))
	require.NoError(t, err)
	for name := range scriptCommands {
		require.Regexp(t, "`"+name+"[ `]", string(readme))
	}
}

// script is one running script.
type script struct {
	t rapid.TB
	r *replica
	// args has the arguments of the current command that were not read yet.
	args       scriptArgs
	names      keyNumbers
	lastBackup []byte
	// shown is the state after the previous command.
	shown []fact
	// noEffect is set if the current command was accepted, and changed only the audit log at most.
	noEffect bool
}

// run returns the answer to one command, followed by the facts that the command has changed.
func (s *script) run(d *datadriven.TestData) string {
	defer func() {
		if s.t.Failed() {
			s.t.Logf("at %s: %s", d.Pos, d.FullCmd())
		}
	}()
	execute, known := scriptCommands[d.Cmd]
	switch {
	case !known:
		s.t.Fatalf("unknown command %s", d.Cmd)
	case d.Input != "":
		s.t.Fatalf("expected ---- after the command")
	case s.r == nil && d.Cmd != "new-cluster":
		s.t.Fatalf("a script begins with new-cluster")
	}
	s.args = scriptArgs{t: s.t, unread: d.CmdArgs}
	s.noEffect = false
	lines := []string{execute(s)}
	s.args.requireAllRead()

	facts := s.facts()
	lines = append(lines, changedFacts(s.shown, facts)...)
	s.shown = facts
	if s.noEffect {
		lines = append(lines, "  (no change)")
	}
	return s.names.shorten(strings.Join(lines, "\n"))
}

// submit applies a command, with the checks of [replica.ok] and [replica.refused].
func (s *script) submit(body proto.Message) Result {
	before := digestWithoutAudit(s.r.View())
	result := s.r.doIn(s.args.numberOr("session", s.r.term), body)
	require.NoError(s.t, s.r.View().Check())
	unchanged := before == digestWithoutAudit(s.r.View())
	if result.Refusal != nil {
		require.True(s.t, unchanged, "refused, but changed the state")
		return result
	}
	s.noEffect = unchanged
	return result
}

// answer submits a command whose result has no value.
func (s *script) answer(body proto.Message) string { return refusalOr(s.submit(body).Refusal, "ok") }

// requireAudited checks how many audit records of this action the last command has written.
func (s *script) requireAudited(action string, want int) {
	got := 0
	for record := range s.r.View().Audit(0) {
		if record.GetIndex() == s.r.index && record.GetAction() == action {
			got++
		}
	}
	require.Equal(s.t, want, got, "audit records of %s", action)
}

func refusalOr(refusal *Refusal, otherwise string) string {
	if refusal == nil {
		return otherwise
	}
	return "refused: " + reasonAndCode(refusal)
}

// reasonAndCode prints the parts of a refusal that never change, and not the message for users.
func reasonAndCode(refusal *Refusal) string {
	return fmt.Sprintf("%s [%s]", refusal.Detail, refusal.Code)
}

// pod reads a pod. The whole word is its UID, and the part before a # is its name.
func (s *script) pod() *fsmpb.Pod {
	uid := s.args.word(podPattern)
	name, _, _ := strings.Cut(uid, "#")
	return testPod(name, uid)
}

func (s *script) key() []byte {
	name := s.args.word(keyPattern)
	return s.names.add(s.args.parseNumber(strings.TrimPrefix(name, "k")))
}

// keys reads one key or more.
func (s *script) keys() [][]byte {
	keys := [][]byte{s.key()}
	for s.args.nextIs(keyPattern) {
		keys = append(keys, s.key())
	}
	return keys
}
