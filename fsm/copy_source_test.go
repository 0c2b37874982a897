package fsm

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// partialCopies has the literals that take fields from another message of their type, and leave
// out others on purpose. The key is "function: message", and the value lists what is left out.
var partialCopies = map[string]string{
	// These functions set the other fields in later steps.
	"commonBidding: Bidding":               "Builders",
	"mergeAttestations: SignedAttestation": "SigningRoot",
	"setPoolPod: PoolPod":                  "Work Group",

	// These begin a new row, which must not take over the other fields unchecked.
	"createToken: Token":          "Cloud User Pod MaxKeys Pools ExtendedWallMs Allowance Suspended Revoked",
	"endRestoreQuarantine: Proof": "Second Check ActiveEpoch RanElsewhere",
	"keepAccounts: Account":       "Stop ResumedNonce GivenUp UnknownForks",
	"knownOrNew: PQKey": "Account Sealed Trees Requested Replaced " +
		"LeafBase Holder Grant ExportId ErasureSteps ErasedInRestore Left StayedAway",
	"nameOnly: Pod":        "Uid",
	"openAccount: Account": "Stop ResumedNonce GivenUp UnknownForks",
	"recordProof: Proof":   "Check ActiveEpoch RanElsewhere",
	"removeRow: Certificate": "RequestName RequestUid Pem Serial NotBeforeWallMs NotAfterWallMs " +
		"RenewWallMs Wanted Applied Code Detail UserOnly AccountRevision RejectedSerial " +
		"RejectedWallMs Remarks DeleteNamespace NamespaceOutcome",
	"withSubject: Audit": "Hash PodPools",
}

var copyName = regexp.MustCompile(`^([cC]opy|[cC]lone)[A-Z]`)

// A function that is named like a copy needs a case in TestCopyFunctionsCopyEveryField. A copy
// within any other function must name every field, or be listed in partialCopies.
func TestCopyFunctionsAreAllTested(t *testing.T) {
	t.Parallel()
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	files, _ := sourceImporter{t, token.NewFileSet()}.check(".", info)
	found := map[string]string{}
	for _, file := range files {
		for _, declaration := range file.Decls {
			name := "a variable"
			if function, ok := declaration.(*ast.FuncDecl); ok {
				name = function.Name.Name
			}
			if _, covered := copyCases[name]; covered {
				continue
			}
			assert.NotRegexp(t, copyName, name, "add this function to copyCases")
			for node := range ast.Preorder(declaration) {
				if message, omitted := omittedByCopy(info, node); len(omitted) > 0 {
					key := name + ": " + message
					found[key] = strings.TrimSpace(found[key] + " " + strings.Join(omitted, " "))
				}
			}
		}
	}
	assert.Equal(t, partialCopies, found, "copy the fields that are left out, or list them in partialCopies")
}

// omittedByCopy returns the fields that a literal leaves out, if it takes at least two fields from
// a message of its own type.
func omittedByCopy(info *types.Info, node ast.Node) (message string, omitted []string) {
	literal, ok := node.(*ast.CompositeLit)
	if !ok {
		return "", nil
	}
	named := messageType(info.TypeOf(literal))
	if named == nil {
		return "", nil
	}
	var set []string
	copied := 0
	for _, element := range literal.Elts {
		pair := element.(*ast.KeyValueExpr)
		field := types.ExprString(pair.Key)
		set = append(set, field)
		if readsField(info, pair.Value, named, field) {
			copied++
		}
	}
	for field := range named.Underlying().(*types.Struct).Fields() {
		if copied >= 2 && field.Exported() && !slices.Contains(set, field.Name()) {
			omitted = append(omitted, field.Name())
		}
	}
	return named.Obj().Name(), omitted
}

// messageType returns the type of package fsmpb that t is or points to, or nil.
func messageType(t types.Type) *types.Named {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if named, ok := t.(*types.Named); ok && strings.HasPrefix(named.String(), "fsmpb.") {
		return named
	}
	return nil
}

// readsField reports whether value reads the field from a message of that type. A getter also
// counts if the type of its receiver is not known.
func readsField(info *types.Info, value ast.Expr, message *types.Named, field string) bool {
	for node := range ast.Preorder(value) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok || strings.TrimPrefix(selector.Sel.Name, "Get") != field {
			continue
		}
		source := info.TypeOf(selector.X)
		unknown := source == nil || source == types.Typ[types.Invalid]
		isGetter := selector.Sel.Name != field
		if messageType(source) == message || (unknown && isGetter) {
			return true
		}
	}
	return false
}

// sourceImporter reads the types of fsm and fsmpb from their source. Other packages would need the
// go command, so the types that come from them stay unknown.
type sourceImporter struct {
	t         *testing.T
	positions *token.FileSet
}

func (s sourceImporter) Import(path string) (*types.Package, error) {
	if !strings.HasSuffix(path, "/fsm/fsmpb") {
		return nil, errors.ErrUnsupported
	}
	_, checked := s.check("fsmpb", nil)
	return checked, nil
}

func (s sourceImporter) check(folder string, info *types.Info) (files []*ast.File, _ *types.Package) {
	names, err := filepath.Glob(filepath.Join(folder, "*.go"))
	require.NoError(s.t, err)
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			file, err := parser.ParseFile(s.positions, name, nil, parser.SkipObjectResolution)
			require.NoError(s.t, err)
			files = append(files, file)
		}
	}
	config := types.Config{Importer: s, IgnoreFuncBodies: info == nil, Error: func(error) {}}
	checked, _ := config.Check(folder, s.positions, files, info)
	return files, checked
}
