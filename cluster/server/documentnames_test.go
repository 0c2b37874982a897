package server

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// quotedName is a name such as `copyKey` or `View.Check`, and quotedFile a Go file.
	quotedName = regexp.MustCompile("`([A-Za-z]\\w*(?:\\.[A-Z]\\w*)*)`")
	quotedFile = regexp.MustCompile("`([\\w/*.-]+\\.go)`")
	nameInText = regexp.MustCompile(`\w+`)
	mixedCase  = regexp.MustCompile(`[a-z][A-Z]`)
	// keyInFile is a key of YAML, a target of make, or a field or value of protobuf.
	keyInFile = regexp.MustCompile(`(?m)^[\s-]*(\w+):|(\w+) = `)
)

// foreignNames are no names of the code: they belong to other programs, or stand only in scripts
// and comments.
var foreignNames = strings.Fields(`
	CreateContainerConfigError PodCouldHaveRunningContainers Retain observedGeneration NAMESPACE_NAME
	allowEmptyServices terminationGracePeriod RecoverCluster VerifyLeader compat close_notify
	RequiresMountsFor SSL_CERT_DIR copytruncate dmesg micromamba mlockall openssl syncfs tss
	eth1 hashtree deposit_events EDIT FUZZTIME SHA256SUMS integration
	registerPQMaterial keyIndex pqData`)

// sources has the paths of the Go files, and the names that the source files use outside of prose.
type sources struct {
	files []string
	names map[string]bool
}

func readSources(t *testing.T) sources {
	t.Helper()
	s := sources{names: make(map[string]bool)}
	repository := os.DirFS(filepath.Join("..", ".."))
	for _, folder := range []string{"main.go", "Makefile", "fsm", "node", "api", "client", "cluster", "scripts"} {
		require.NoError(t, fs.WalkDir(repository, folder, func(file string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if entry.Name() == "testdata" || entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			s.names[entry.Name()] = true
			if !entry.Type().IsRegular() || path.Ext(file) == ".md" {
				return nil
			}
			text, err := fs.ReadFile(repository, file)
			s.add(file, text)
			return err
		}))
	}
	return s
}

func (s *sources) add(file string, text []byte) {
	if path.Ext(file) != ".go" {
		s.addText(string(text))
		return
	}
	s.files = append(s.files, file)
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(text)), text, nil, 0)
	for {
		_, kind, literal := tokens.Scan()
		if kind == token.EOF {
			return
		}
		s.addText(literal)
	}
}

// addText adds all words of a text without spaces. In other texts, a lowercase word may be prose,
// and counts only as a key.
func (s *sources) addText(text string) {
	mayBeProse := strings.Contains(text, " ")
	for _, word := range nameInText.FindAllString(text, -1) {
		if !mayBeProse || mixedCase.MatchString(word) || strings.Contains(word, "_") {
			s.names[word] = true
		}
	}
	if !mayBeProse {
		return
	}
	for _, m := range keyInFile.FindAllStringSubmatch(text, -1) {
		s.names[m[1]+m[2]] = true
	}
}

// hasFile reports whether the path of a Go file ends with the pattern.
func (s *sources) hasFile(pattern string) bool {
	depth := strings.Count(pattern, "/") + 1
	return slices.ContainsFunc(s.files, func(file string) bool {
		parts := strings.Split(file, "/")
		matches, _ := path.Match(pattern, path.Join(parts[max(0, len(parts)-depth):]...))
		return matches
	})
}

func TestDocumentationNamesCodeThatExists(t *testing.T) {
	t.Parallel()
	code := readSources(t)
	texts := documentationWithDesigns(t)
	delete(texts, "CHANGELOG.md") // It also describes what earlier versions had.
	count := 0
	for page, text := range texts {
		for _, m := range quotedName.FindAllStringSubmatch(text, -1) {
			for name := range strings.SplitSeq(m[1], ".") {
				exists := code.names[name] || slices.Contains(foreignNames, name)
				assert.True(t, exists, "%s names %s, which no source file has: correct it, or add it to foreignNames",
					page, name)
			}
			count++
		}
		for _, m := range quotedFile.FindAllStringSubmatch(text, -1) {
			assert.True(t, code.hasFile(m[1]), "%s names the file %s, which does not exist", page, m[1])
		}
	}
	require.Greater(t, count, 1000, "the documentation shows names in another format")
}
