//go:build integration

package scenarios

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/raftlog"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	return strings.TrimSpace(string(raw))
}

// entropyOf decodes 24 English words. Each has 11 bits, and the last byte is a checksum.
func entropyOf(t *testing.T, mnemonic string) []byte {
	t.Helper()
	list := strings.Fields(readText(t, "../../../node/ethereum/validator/mnemonic/wordlists/english.txt"))
	bits := new(big.Int)
	for word := range strings.FieldsSeq(mnemonic) {
		bits.Lsh(bits, 11)
		bits.Add(bits, big.NewInt(int64(slices.Index(list, word))))
	}
	entropy := bits.FillBytes(make([]byte, 33))[:32]
	encoded, err := validator.NewMnemonic([32]byte(entropy))
	require.NoError(t, err)
	require.Equal(t, mnemonic, encoded.Reveal())
	return entropy
}

// secretsOf returns the secrets in a launcher's folder, without validator keys.
func secretsOf(t *testing.T, dir string) []secret {
	t.Helper()
	mnemonic := readText(t, filepath.Join(dir, "mnemonic"))
	parsed, err := validator.ParseMnemonic(mnemonic)
	require.NoError(t, err)
	list := []secret{
		secretText("mnemonic", mnemonic),
		secretBytes("entropy of the mnemonic", entropyOf(t, mnemonic)),
		secretBytes("seed", parsed.Seed("").Bytes()),
	}
	fields := strings.Fields(mnemonic)
	require.Len(t, fields, 24)
	for i := range len(fields) - 2 {
		three := fields[i : i+3]
		list = append(list, secret{
			"words of the mnemonic", [][]byte{[]byte(strings.Join(three, " ")), []byte(strings.Join(three, `","`))},
		})
	}
	for _, role := range []string{"admin", "operator", "viewer"} {
		token := readText(t, filepath.Join(dir, "tokens", role))
		raw, err := hex.DecodeString(token[len(token)-64:])
		require.NoError(t, err)
		list = append(list, secretText("token of the "+role, token), secretBytes("token of the "+role, raw))
	}
	kek, err := hex.DecodeString(readText(t, filepath.Join(dir, "kek")))
	require.NoError(t, err)
	password := readText(t, filepath.Join(dir, "funding", "password"))
	account, err := keystore.DecryptKey([]byte(readText(t, filepath.Join(dir, "funding", "keystore.json"))), password)
	require.NoError(t, err)
	return append(list,
		secretBytes("key-encryption key", kek),
		secretText("password of the funding account", password),
		secretBytes("key of the funding account", crypto.FromECDSA(account.PrivateKey)),
	)
}

// pagesOfNodes are all readable paths except those of single objects.
var pagesOfNodes = []string{
	"/ui/overview", "/ui/deposits", "/ui/clouds", "/ui/cluster", "/ui/activity", "/assignments.csv",
	"/", "/assignments", "/allocations", "/metrics", "/livez", "/readyz", "/openapi.yaml",
	"/v1/cluster", "/v1/keys?consistency=stale", "/v1/deposits?consistency=stale",
	"/v1/allocations?consistency=stale", "/v1/seed", "/v1/seal", "/v1/tokens", "/v1/audit?limit=1000", "/debug/pprof/",
	"/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1",
}

// readPages reads pagesOfNodes as an admin. The map's keys contain the URL and media type.
func readPages(t *testing.T, api, token string) map[string][]byte {
	t.Helper()
	pages := map[string][]byte{}
	for _, path := range pagesOfNodes {
		for _, accept := range []string{"text/html", asJSON, "text/plain"} {
			status, answer := ask(t, http.MethodGet, api+path, token, accept, nil)
			require.NotZero(t, status, "%s: %s", path, answer)
			pages[api+path+" as "+accept] = answer
		}
	}
	return pages
}

// requireNoSecrets searches data folders, logs, pages and metrics of all nodes.
func requireNoSecrets(t *testing.T, l *launcherProcess, secrets []secret) {
	t.Helper()
	s := newSearcher(append(secrets, controls("validator-0")...))
	p := places{}
	for i, n := range l.file().Nodes {
		p.addFolder(t, s, filepath.Join(l.dir, nodeName(i)))
		for page, answer := range readPages(t, n.API, l.file().AdminTokenFile) {
			p.add(s, page, answer)
		}
		p.addProcess(t, s, n.PID)
		p.requireControls(t, l.dir, i, n.API, n.PID)
	}
	p.requireNone(t)
}

// controls are texts that are no secrets and must be found, which proves that the search works.
func controls(pod string) (list []secret) {
	for name, text := range map[string]string{
		"pod":    pod,
		"metric": "keysteward_http_connections",
		"log":    "server started",
		"flag":   "--data-dir",
		"path":   "PATH=",
	} {
		list = append(list, secret{"control: " + name, [][]byte{[]byte(text)}})
	}
	return list
}

// requireControls requires that the controls were found in a node's places.
func (p places) requireControls(t *testing.T, dir string, i int, api string, pid int) {
	t.Helper()
	in := func(name ...string) string { return filepath.Join(append([]string{dir, nodeName(i)}, name...)...) }
	for place, control := range map[string]string{
		in("audit.jsonl"):                 "control: pod",
		in("log"):                         "control: log",
		api + "/assignments as text/html": "control: pod",
		api + "/v1/allocations?consistency=stale as " + asJSON: "control: pod",
		api + "/metrics as text/plain":                         "control: metric",
		fmt.Sprintf("/proc/%d/cmdline", pid):                   "control: flag",
		fmt.Sprintf("/proc/%d/environ", pid):                   "control: path",
	} {
		p.requireFound(t, control, place)
	}
	p.requireFoundIn(t, "control: pod", in("data", raftlog.Folder))
}
