package cli

import (
	"bufio"
	"context"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/seed"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	words      = "abandon abandon abandon abandon abandon abandon abandon abandon abandon abandon abandon about"
	otherWords = "zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo zoo vote"
)

func fingerprint(t *testing.T, text, passphrase string) string {
	t.Helper()
	mnemonic, err := validator.ParseMnemonic(text)
	require.NoError(t, err)
	return mnemonic.Seed(passphrase).Fingerprint()
}

func TestInitFromAFile(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	cluster.Lead(1)
	sh := at(cluster)
	file := writeFile(t, strings.ReplaceAll(words, " ", "\n"))
	got := sh.run(t, "init", "--mnemonic-file", file)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "seed set, with the fingerprint "+fingerprint(t, words, "")+"\n"+seed.SearchNote, got.out)
	require.Equal(t, fingerprint(t, words, ""), cluster.SeedFingerprint())

	got = sh.run(t, "init", "--mnemonic-file", file)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "nothing to do")

	got = sh.run(t, "init", "--mnemonic-file", writeFile(t, otherWords))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "a different seed")

	got = sh.run(t, "init", "--mnemonic-file", file, "--mnemonic-passphrase-file", writeFile(t, "x"))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "a different seed")

	got = sh.run(t, "init", "--mnemonic-out", filepath.Join(t.TempDir(), "words"))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "already has a seed")
	for _, request := range cluster.Requests() {
		require.NotContains(t, request.Path+request.Query, "abandon")
	}
}

func TestInitWithPassphrase(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	got := at(cluster).run(t, "init", "--mnemonic-file", writeFile(t, words),
		"--mnemonic-passphrase-file", writeFile(t, "TREZOR \r\n"))
	require.Zero(t, got.code, got.err)
	require.Equal(t, fingerprint(t, words, "TREZOR "), cluster.SeedFingerprint())
}

func TestInitWritesGeneratedMnemonic(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	file := filepath.Join(t.TempDir(), "words")
	got := sh.run(t, "init", "--mnemonic-out", file)
	require.Zero(t, got.code, got.err)
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o600), info.Mode().Perm())
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Len(t, strings.Fields(string(text)), 24)
	require.Equal(t, fingerprint(t, string(text), ""), cluster.SeedFingerprint())
	require.NotContains(t, got.out+got.err, strings.Fields(string(text))[0]+" "+strings.Fields(string(text))[1])

	fresh := clienttest.Start(t, 1)
	got = at(fresh).run(t, "init", "--mnemonic-out", file)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "file exists")
	require.Empty(t, fresh.SeedFingerprint())
}

func TestInitErrors(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	tests := []struct {
		name     string
		args     []string
		code     int
		wantText string
	}{
		{"no terminal", []string{"--yes"}, ExitUsage, "use --mnemonic-out"},
		{"both files", []string{"--mnemonic-file", "a", "--mnemonic-out", "b"}, ExitUsage, "omit either"},
		{"no such file", []string{"--mnemonic-file", "/nowhere"}, ExitFailure, "/nowhere"},
		{"wrong checksum", []string{
			"--mnemonic-file", writeFile(t, strings.Replace(words, "about", "zoo", 1)),
		}, ExitFailure, "checksum"},
		{"large file", []string{
			"--mnemonic-file", writeFile(t, strings.Repeat("zoo ", 10_000)),
		}, ExitFailure, "more than"},
		{"unknown word", []string{
			"--mnemonic-file", writeFile(t, strings.Replace(words, "about", "hunter2", 1)),
		}, ExitFailure, "word 12"},
	}
	for _, test := range tests {
		got := sh.run(t, append([]string{"init"}, test.args...)...)
		require.Equal(t, test.code, got.code, "%s: %s", test.name, got.err)
		require.Contains(t, got.err, test.wantText, test.name)
		require.NotContains(t, got.err, "hunter2")
		require.NotContains(t, got.err, "abandon")
	}
	require.Empty(t, cluster.SeedFingerprint())
}

func TestInitWhenTheLeaderChanges(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var puts atomic.Int32
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && puts.Add(1) <= 2 {
			cluster.ChangeRecipient()
		}
		return false
	}
	got := at(cluster).run(t, "init", "--mnemonic-file", writeFile(t, words))
	require.Zero(t, got.code, got.err)
	require.Equal(t, fingerprint(t, words, ""), cluster.SeedFingerprint())
	require.Equal(t, int32(3), puts.Load())
}

func TestInitWhenTheLeaderAlwaysChanges(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			cluster.ChangeRecipient()
		}
		return false
	}
	file := filepath.Join(t.TempDir(), "words")
	got := at(cluster).run(t, "init", "--mnemonic-out", file)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "stale-recipient")
	require.Contains(t, got.err, "repeat with --mnemonic-file "+file)
}

var (
	shownWord = regexp.MustCompile(`(\d+)\. ([a-z]+)`)
	question  = regexp.MustCompile(`Word (\d+): $`)
)

// dialogue answers the questions of init, and returns when the command does.
func dialogue(t *testing.T, sh shell, answer func(word string) string) (said, []string) {
	t.Helper()
	screen, writer := io.Pipe()
	keyboard, typist := io.Pipe()
	shown := map[string]string{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { _ = typist.Close() }()
		reader := bufio.NewReader(screen)
		var line strings.Builder
		for {
			b, err := reader.ReadByte()
			if err != nil {
				return
			}
			line.WriteByte(b)
			if b == '\n' {
				for _, match := range shownWord.FindAllStringSubmatch(line.String(), -1) {
					shown[match[1]] = match[2]
				}
				line.Reset()
			} else if match := question.FindStringSubmatch(line.String()); match != nil {
				_, _ = io.WriteString(typist, answer(shown[match[1]])+"\n")
				line.Reset()
			}
		}
	}()
	a := &kit.App{
		Terminal: func(io.Writer) bool { return true },
		Random:   fixed{},
		LookupEnv: func(name string) (string, bool) {
			value, found := sh.env[name]
			return value, found
		},
	}
	root := newRootCommand(a)
	var out strings.Builder
	root.SetArgs([]string{"init"})
	root.SetIn(keyboard)
	root.SetOut(&out)
	root.SetErr(writer)
	code := Run(t.Context(), root)
	_ = keyboard.Close()
	_ = writer.Close()
	<-done
	var list []string
	for range shown {
		list = append(list, shown[strconv.Itoa(len(list)+1)])
	}
	return said{code: code, out: out.String()}, list
}

// fixed is a constant source instead of a random one.
type fixed struct{}

func (fixed) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(i * 31)
	}
	return len(p), nil
}

func TestInitAsksForWordsOfTheMnemonic(t *testing.T) {
	t.Parallel()
	t.Run("right", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		got, shown := dialogue(t, at(cluster), func(word string) string { return " " + strings.ToUpper(word) })
		require.Zero(t, got.code)
		require.Len(t, shown, 24)
		require.Equal(t, fingerprint(t, strings.Join(shown, " "), ""), cluster.SeedFingerprint())
		require.NotContains(t, got.out, shown[0])
	})
	t.Run("wrong once", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		first := true
		got, _ := dialogue(t, at(cluster), func(word string) string {
			if first {
				first = false
				return "what?"
			}
			return word
		})
		require.Zero(t, got.code)
		require.NotEmpty(t, cluster.SeedFingerprint())
	})
	t.Run("always wrong", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		got, _ := dialogue(t, at(cluster), func(string) string { return "" })
		require.Equal(t, ExitFailure, got.code)
		require.Empty(t, cluster.SeedFingerprint())
	})
	t.Run("no input", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		sh := at(cluster)
		sh.terminal = true
		got := sh.run(t, "init")
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "nothing was submitted: EOF")
		require.Empty(t, cluster.SeedFingerprint())
	})
	t.Run("interrupted", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		sh := at(cluster)
		sh.terminal = true
		ctx, cancel := context.WithCancel(t.Context())
		keyboard, typist := io.Pipe()
		sh.ctx = ctx
		sh.stdin = &onRead{Reader: keyboard, call: cancel}
		got := sh.run(t, "init")
		_ = typist.Close()
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "interrupted")
		require.Empty(t, cluster.SeedFingerprint())
	})
	t.Run("not asked", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		sh := at(cluster)
		sh.terminal = true
		got := sh.run(t, "init", "--yes")
		require.Zero(t, got.code, got.err)
		require.NotContains(t, got.err, "Word ")
		require.NotEmpty(t, cluster.SeedFingerprint())
	})
}

// onRead calls a function when it is read.
type onRead struct {
	io.Reader
	call func()
}

func (r *onRead) Read(p []byte) (int, error) {
	r.call()
	return r.Reader.Read(p)
}

// A passphrase that differs in one byte gives a different seed, without an error.
func TestPassphraseFileEncodings(t *testing.T) {
	t.Parallel()
	first := func(content string, more ...string) said {
		args := []string{
			"deposit-data", "--mnemonic-file", writeFile(t, words), "--mnemonic-passphrase-file", writeFile(t, content),
			"--network", "hoodi", "--count", "1", "--withdrawal-address", owner,
		}
		return shell{}.run(t, append(args, more...)...)
	}
	clean := first("pä ss\n")
	require.Zero(t, clean.code, clean.err)
	require.Empty(t, clean.err)
	for name, content := range map[string]string{
		"decomposed":  "pa\u0308 ss",
		"byte order":  "\ufeffpä ss\r\n",
		"UTF-16":      "\xff\xfep\x00\xe4\x00 \x00s\x00s\x00\r\x00\n\x00",
		"UTF-16BE":    "\xfe\xff\x00p\x00\xe4\x00 \x00s\x00s",
		"blank lines": "pä ss\n \n\n",
	} {
		got := first(content)
		require.Zero(t, got.code, "%s: %s", name, got.err)
		require.Equal(t, clean.out, got.out, name)
		if name != "decomposed" {
			require.Contains(t, got.err, "Earlier versions used every byte", name)
			require.Empty(t, first(content, "--quiet").err, name)
			earlier := first(content, "--mnemonic-passphrase-exact")
			require.Zero(t, earlier.code, earlier.err)
			require.NotEqual(t, clean.out, earlier.out, name)
		}
	}
	blank := first("pä ss \n")
	require.Zero(t, blank.code, blank.err)
	require.NotEqual(t, clean.out, blank.out)
	require.Contains(t, blank.err, "ends with a space, which is part of the passphrase")
	for content, wantText := range map[string]string{
		"caf\xe9": "code page", "c\x00a\x00": "UTF-16 without a byte-order mark", "": "empty", "\r\n": "empty",
		"passphrase:\nsecret\n": "more than one line", "sec\u200bret": "invisible", "caf\ufffd": "lost",
	} {
		got := first(content)
		require.Equal(t, ExitFailure, got.code, "%q", content)
		require.Contains(t, got.err, wantText)
		require.Contains(t, got.err, "--mnemonic-passphrase-file /")
		require.Zero(t, first(content, "--mnemonic-passphrase-exact").code, "%q", content)
	}
}

func TestMnemonicFileEncodings(t *testing.T) {
	t.Parallel()
	utf16 := "\xff\xfe" + strings.Join(strings.Split(words+"\r\n", ""), "\x00") + "\x00"
	for _, content := range []string{"\ufeff" + words + "\r\n", utf16} {
		cluster := clienttest.Start(t, 1)
		got := at(cluster).run(t, "init", "--mnemonic-file", writeFile(t, content))
		require.Zero(t, got.code, got.err)
		require.Equal(t, fingerprint(t, words, ""), cluster.SeedFingerprint())
	}
	got := at(clienttest.Start(t, 1)).run(t, "init", "--mnemonic-file", writeFile(t, "\n"))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "the file is empty")
}

// Earlier versions used a byte-order mark as a part of the passphrase, and there are clusters with
// such seeds.
func TestInitDetectsSeedOfEarlierVersion(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	args := []string{
		"init", "--mnemonic-file", writeFile(t, words), "--mnemonic-passphrase-file", writeFile(t, "\ufeffTREZOR\n"),
	}
	got := at(cluster).run(t, append(args, "--mnemonic-passphrase-exact")...)
	require.Zero(t, got.code, got.err)
	require.Equal(t, fingerprint(t, words, "\ufeffTREZOR"), cluster.SeedFingerprint())

	got = at(cluster).run(t, args...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "a different seed")
	require.Contains(t, got.err, "repeat with --mnemonic-passphrase-exact")
	got = at(cluster).run(t, append(args, "--mnemonic-passphrase-exact")...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "nothing to do")
}
