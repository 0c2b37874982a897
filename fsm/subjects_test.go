package fsm

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// reference is a use of a name that this package declares. For a method, receiver is the name of
// its type.
type reference struct{ name, receiver, usedIn, declaredIn string }

type packageSource struct {
	references []reference
	// comments has the comment of each type.
	comments map[string]string
}

// readSource resolves the package's own names. It loads no imports, and so ignores the errors of
// the type checker.
var readSource = sync.OnceValues(func() (source packageSource, err error) {
	positions := token.NewFileSet()
	names, _ := filepath.Glob("*.go")
	var files []*ast.File
	source.comments = map[string]string{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, parser.ParseComments)
		if err != nil {
			return source, err
		}
		files = append(files, file)
		for _, d := range file.Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				source.comments[d.Specs[0].(*ast.TypeSpec).Name.Name] = d.Doc.Text()
			}
		}
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	own, _ := (&types.Config{Error: func(error) {}}).Check("fsm", positions, files, info)
	for use, object := range info.Uses {
		if object.Pkg() != own {
			continue
		}
		r := reference{
			name:       use.Name,
			usedIn:     positions.File(use.Pos()).Name(),
			declaredIn: positions.File(object.Pos()).Name(),
		}
		if f, ok := object.(*types.Func); ok && f.Signature().Recv() != nil {
			r.receiver = strings.TrimPrefix(f.Signature().Recv().Type().String(), "fsm.")
		}
		source.references = append(source.references, r)
	}
	return source, nil
})

var subjectFiles = map[string]*regexp.Regexp{
	"clusterTxn": regexp.MustCompile(`^(session|feature|network)\.`),
	"keyTxn":     regexp.MustCompile(`^(legacy_)?key[_.]`),
	"poolTxn":    regexp.MustCompile(`^(legacy_)?pool[_.]`),
	"depositTxn": regexp.MustCompile(`^(legacy_)?deposit[_.]`),
	"signingTxn": regexp.MustCompile(`^(legacy_)?signing[_.]`),
	"cloudTxn":   regexp.MustCompile(`^cloud[_.]`),
	"restoreTxn": regexp.MustCompile(`^(legacy_)?restore[_.]`),
	"pqTxn":      regexp.MustCompile(`^pq_`),
	"sealTxn":    regexp.MustCompile(`^seal[_.]`),
	"tokenTxn":   regexp.MustCompile(`^token[_.]`),
}

func TestCloudsAndValidatorsShareNoReference(t *testing.T) {
	t.Parallel()
	source, err := readSource()
	require.NoError(t, err)
	ofClouds := subjectFiles["cloudTxn"].MatchString
	ofValidators := regexp.MustCompile(`^(legacy_)?(key|pool|deposit|signing)[_.]`).MatchString
	require.Contains(t, source.references,
		reference{"cloud", "cloudTxn", "restore_clouds.go", "cloud_table.go"}, "calls must be resolved")
	for _, r := range source.references {
		fromClouds := ofClouds(r.usedIn) && ofValidators(r.declaredIn)
		toClouds := ofValidators(r.usedIn) && ofClouds(r.declaredIn)
		assert.False(t, fromClouds || toClouds, "%s uses %s of %s: move it to a file that belongs to neither",
			r.usedIn, r.name, r.declaredIn)
	}
}

func TestSubjectCommentsNameTheirEntryPoints(t *testing.T) {
	t.Parallel()
	source, err := readSource()
	require.NoError(t, err)
	for _, r := range source.references {
		files := subjectFiles[r.receiver]
		if files == nil {
			continue
		}
		assert.Regexp(t, files, r.declaredIn, "%s.%s is not in a file of its subject", r.receiver, r.name)
		if !files.MatchString(r.usedIn) && r.usedIn != "commands.go" {
			assert.Regexp(t, `\b`+r.name+`\b`, source.comments[r.receiver],
				"%s calls it: name it in the comment of %s", r.usedIn, r.receiver)
		}
	}
}
