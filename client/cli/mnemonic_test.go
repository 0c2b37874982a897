package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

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
			require.Contains(t, got.err, "earlier versions used every byte", name)
			require.Empty(t, first(content, "--quiet").err, name)
			earlier := first(content, "--mnemonic-passphrase-exact")
			require.Zero(t, earlier.code, earlier.err)
			require.NotEqual(t, clean.out, earlier.out, name)
		}
	}
	blank := first("pä ss \n")
	require.Zero(t, blank.code, blank.err)
	require.NotEqual(t, clean.out, blank.out)
	require.Contains(t, blank.err, "ends with a space, which is used")
	for content, says := range map[string]string{
		"caf\xe9": "code page", "c\x00a\x00": "UTF-16 without a byte-order mark", "": "empty", "\r\n": "empty",
		"passphrase:\nsecret\n": "more than one line", "sec\u200bret": "invisible", "caf\ufffd": "lost",
	} {
		got := first(content)
		require.Equal(t, ExitFailure, got.code, "%q", content)
		require.Contains(t, got.err, says)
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
	args := []string{"init", "--mnemonic-file", writeFile(t, words), "--mnemonic-passphrase-file", writeFile(t, "\ufeffTREZOR\n")}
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
