package auditaction

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/audit"
)

func TestUnknownActionIsPlainAndShownByItsName(t *testing.T) {
	t.Parallel()
	action := Named("pool.newer.step")
	require.False(t, action.IsDeclared())
	require.Equal(t, Plain, action.Class())
	require.Equal(t, AuditReaders, action.Audience())
	require.Equal(t, "pool", action.Noun())
	require.Equal(t, "pool.newer.step", action.Name())
	require.Equal(t, "pool.newer.step", action.Title())
}

// Restores decide by this class, also when a member replays its log.
func TestProgressClassHasAFixedListOfActions(t *testing.T) {
	t.Parallel()
	var progress []string
	for name, action := range declared {
		if action.Class() == Progress {
			progress = append(progress, name)
		}
	}
	require.ElementsMatch(t, []string{
		"pool.pod", "pool.leave", "pool.revert", "token.confirm",
		"cluster.state", "cluster.check", "cluster.identify",
		"cloud.state", "cloud.key", "cloud.rotate-key",
		"cloud.apply", "cloud.remove", "cloud.keep-namespace",
	}, progress)
}

func TestKeyListsAreReadForExactlyTheirClass(t *testing.T) {
	t.Parallel()
	for name, action := range declared {
		_, list := audit.CutKeyList(name, "1 key; ordinals 7")
		require.Equal(t, action.Class() == KeyList, list != "", name)
	}
}

// The command RecordAct carries any string, so the compiler cannot check its proposers.
func TestProposedRecordsHaveDeclaredActions(t *testing.T) {
	t.Parallel()
	module := os.DirFS("../..")
	checked := 0
	err := fs.WalkDir(module, ".", func(path string, _ fs.DirEntry, err error) error {
		isShipped := !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "test/")
		if err != nil || !isShipped || !strings.HasSuffix(path, ".go") {
			return err
		}
		source, err := fs.ReadFile(module, path)
		for _, action := range proposedActions(t, string(source)) {
			checked++
			isDeclared := strings.HasSuffix(action, ".Name()") || strings.HasSuffix(action, "ExitAction")
			require.True(t, isDeclared, "%s records %s: declare it in list.go", path, action)
		}
		return err
	})
	require.NoError(t, err)
	require.NotZero(t, checked)
}

// proposedActions returns the expression for the action of each fsmpb.RecordAct in a Go file.
func proposedActions(t *testing.T, source string) (actions []string) {
	t.Helper()
	if !strings.Contains(source, "fsmpb.RecordAct{") {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		literal, ok := node.(*ast.CompositeLit)
		if !ok || types.ExprString(literal.Type) != "fsmpb.RecordAct" {
			continue
		}
		for _, element := range literal.Elts {
			if field := element.(*ast.KeyValueExpr); types.ExprString(field.Key) == "Action" {
				actions = append(actions, types.ExprString(field.Value))
			}
		}
	}
	return actions
}
