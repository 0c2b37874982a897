package server

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

// documentation returns the text of all pages by their paths from the repository's root.
func documentation(t *testing.T) map[string]string {
	t.Helper()
	root := filepath.Join("..", "..")
	var pages []string
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, found)
		pages = append(pages, found...)
	}
	texts := make(map[string]string)
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		name, err := filepath.Rel(root, page)
		require.NoError(t, err)
		texts[name] = string(text)
	}
	return texts
}

// documentationWithDesigns also returns the DESIGN.md files.
func documentationWithDesigns(t *testing.T) map[string]string {
	t.Helper()
	texts := documentation(t)
	for _, pattern := range []string{"*/DESIGN.md", "*/*/DESIGN.md", "*/*/*/DESIGN.md"} {
		pages, err := fs.Glob(os.DirFS(filepath.Join("..", "..")), pattern)
		require.NoError(t, err)
		for _, page := range pages {
			text, err := os.ReadFile(filepath.Join("..", "..", page))
			require.NoError(t, err)
			texts[page] = string(text)
		}
	}
	return texts
}

var (
	// shownCommand is a command in an indented block, or within a sentence.
	shownCommand = regexp.MustCompile("(?m)^ {4,}keysteward (.*)$|`keysteward ([^`]+)`")
	shownFlag    = regexp.MustCompile(`--([a-z][a-z0-9-]+)`)
)

func TestDocumentationShowsCommandsThatExist(t *testing.T) {
	t.Parallel()
	root := allCommands()
	count := 0
	for page, text := range documentation(t) {
		for _, m := range shownCommand.FindAllStringSubmatch(strings.ReplaceAll(text, "\\\n", " "), -1) {
			line, _, _ := strings.Cut(m[1]+m[2], "  #") // a comment, after at least two spaces
			for command := range strings.SplitSeq(line, "$(keysteward ") {
				requireCommand(t, root, page, command)
			}
			count++
		}
	}
	require.Greater(t, count, 100, "the documentation shows commands in another format")
}

// suggestedCommand matches a command and its flags within a message. The message may go on in
// words, so the match can be too long.
var suggestedCommand = regexp.MustCompile(`(?:^|[\s"'(:` + "`" + `])keysteward ((?:[a-z][a-z-]* ?)+)((?:--[a-z-]+ ?)*)`)

// noCommand matches the other uses of the program's name: as a noun, and in the labels of
// cryptographic keys.
var noCommand = regexp.MustCompile(
	`^(to|is|wrote|node|backups|backup file|audit record|browser|key-encryption|kms|tpm|passphrase)\b`)

func TestMessagesSuggestCommandsThatExist(t *testing.T) {
	t.Parallel()
	root := allCommands()
	count := 0
	for file, text := range messages(t) {
		for _, m := range suggestedCommand.FindAllStringSubmatch(text, -1) {
			if noCommand.MatchString(m[1]) {
				continue
			}
			cmd, rest, err := root.Find(strings.Fields(m[1]))
			require.NoError(t, err, "%s: %s", file, m[0])
			standsAlone := strings.Contains(text, `"`+cmd.CommandPath()+`"`)
			assert.False(t, cmd.HasSubCommands() && (len(rest) > 0 || standsAlone), "%s: %s", file, m[0])
			for _, flag := range shownFlag.FindAllStringSubmatch(m[2], -1) {
				assert.True(t, len(rest) > 0 || flag[1] == "help" || cmd.Flag(flag[1]) != nil,
					"%s: no such flag: %s", file, m[0])
			}
			count++
		}
	}
	require.Greater(t, count, 100, "messages suggest commands in another format")
}

// messages returns the string literals of the program's source files, and the text of its
// templates, by their paths.
func messages(t *testing.T) map[string]string {
	t.Helper()
	texts := make(map[string]string)
	repository := os.DirFS(filepath.Join("..", ".."))
	for _, folder := range []string{
		"fsm", "node", "api", "client", "cluster/server", "cluster/membership", "cluster/deploy",
	} {
		require.NoError(t, fs.WalkDir(repository, folder, func(path string, _ fs.DirEntry, err error) error {
			isCode := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			isTemplate := strings.HasSuffix(path, ".html") ||
				strings.HasSuffix(path, "NOTES.txt") || strings.HasSuffix(path, "monitoring.yaml")
			hasMessages := isCode || isTemplate
			if err != nil || !hasMessages {
				return err
			}
			text, err := fs.ReadFile(repository, path)
			texts[path] = string(text)
			if isCode {
				texts[path] = stringLiterals(text)
			}
			return err
		}))
	}
	return texts
}

func stringLiterals(source []byte) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	var literals strings.Builder
	for {
		_, kind, text := s.Scan()
		if kind == token.EOF {
			return literals.String()
		}
		if kind == token.STRING {
			literals.WriteString(text)
		}
	}
}

func TestEveryListHasJSON(t *testing.T) {
	t.Parallel()
	commands := allCommands().Commands()
	lists := 0
	for len(commands) > 0 {
		cmd := commands[0]
		commands = append(commands[1:], cmd.Commands()...)
		isListing := slices.Contains([]string{"list", "status", "show"}, cmd.Name()) && !cmd.HasSubCommands()
		if isListing || cmd.Flag("list") != nil {
			assert.NotNil(t, cmd.Flags().ShorthandLookup("o"), cmd.CommandPath())
			lists++
		}
	}
	require.Greater(t, lists, 10)
}

func allCommands() *cobra.Command {
	root := cli.New("test")
	AddCommands(root, "test")
	root.InitDefaultCompletionCmd()
	return root
}

func requireCommand(t *testing.T, root *cobra.Command, page, line string) {
	t.Helper()
	cmd, rest, err := root.Find(strings.Fields(line))
	require.NoError(t, err, "%s: keysteward %s", page, line)
	require.NotSame(t, root, cmd, "%s: keysteward %s", page, line)
	if cmd.HasSubCommands() && len(rest) > 0 {
		require.NotRegexp(t, "^[a-z][a-z-]*$", rest[0], "%s: keysteward %s", page, line)
	}
	for _, m := range shownFlag.FindAllStringSubmatch(line, -1) {
		cmd.InitDefaultHelpFlag()
		require.NotNil(t, cmd.Flag(m[1]), "%s: no flag --%s: keysteward %s", page, m[1], line)
	}
}

var (
	linkPattern = regexp.MustCompile(`\]\(([^)#\s]*)(#[^)\s]*)?\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.+)$`)
	// dropped characters of a heading are not part of its anchor.
	dropped = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

func TestDocumentationLinksExist(t *testing.T) {
	t.Parallel()
	texts := documentationWithDesigns(t)
	anchors := make(map[string]bool)
	for page, text := range texts {
		for _, m := range heading.FindAllStringSubmatch(text, -1) {
			anchors[page+"#"+strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	for page, text := range texts {
		for _, m := range linkPattern.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
				_, err := os.Stat(filepath.Join("..", "..", target))
				require.NoError(t, err, "%s links to it", page)
			}
			if m[2] != "" {
				require.True(t, anchors[target+m[2]], "%s links to %s%s: no such heading", page, target, m[2])
			}
		}
	}
}

func TestDocumentationHasThePagesThatMessagesName(t *testing.T) {
	t.Parallel()
	texts := messages(t)
	texts["released alerts"] = "docs/runbook.md"
	page := regexp.MustCompile(`docs/[a-z/-]+\.md`)
	for source, text := range texts {
		for _, path := range page.FindAllString(text, -1) {
			assert.FileExists(t, filepath.Join("..", "..", path), source)
		}
	}
}

var alert = regexp.MustCompile(`(?m)^ +- alert: (\w+)$`)

func TestRunbookNamesEveryAlert(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile(filepath.Join("..", "deploy", "chart", "templates", "monitoring.yaml"))
	require.NoError(t, err)
	runbook := documentation(t)[filepath.Join("docs", "runbook.md")]
	alerts := alert.FindAllStringSubmatch(string(rules), -1)
	require.NotEmpty(t, alerts)
	for _, m := range alerts {
		require.Contains(t, runbook, "`"+m[1]+"`", "docs/runbook.md does not say what to do")
	}
}
