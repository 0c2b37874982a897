//go:build integration

package deposits

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/hex"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	masterPassword  = "master password"
	accountPassword = "account password"
)

// payee is the withdrawal address in the rules.
var payee = common.HexToAddress("0x00000000000000000000000000000000000Face1")

// clef is a clef process with its own rules and folders.
type clef struct {
	t       *testing.T
	program string
	dir     string
	url     string // of HTTP, on loopback
	cmd     *exec.Cmd
	output  *logtest.Log
}

// newClef starts a clef with this key and our rules, after replacing pairs of old and new strings
// in them.
func newClef(t *testing.T, key *ecdsa.PrivateKey, changes ...string) *clef {
	t.Helper()
	c := &clef{t: t, program: programs.Path(t, "clef"), dir: t.TempDir()}
	account, err := keystore.NewKeyStore(c.path("keys"), keystore.LightScryptN/16, 1).ImportECDSA(key, accountPassword)
	require.NoError(t, err)
	c.run(masterPassword+"\n"+masterPassword+"\n", "--lightkdf", "init")
	c.run(accountPassword+"\n"+accountPassword+"\n"+masterPassword+"\n", "setpw", account.Address.Hex())
	c.rule(changes...)
	c.start(0)
	t.Cleanup(c.kill)
	return c
}

func (c *clef) path(name string) string { return filepath.Join(c.dir, name) }

// run runs a command of clef until it exits.
func (c *clef) run(input string, args ...string) {
	c.t.Helper()
	cmd := c.command(args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	require.NoError(c.t, err, "clef %v: %s", args, out)
}

func (c *clef) command(args ...string) *exec.Cmd {
	cmd := exec.Command(c.program, append([]string{"--suppress-bootwarn", "--configdir", c.path("clef")}, args...)...)
	cmd.Dir = c.dir
	return cmd
}

// rule writes the rules that this project ships, with the changes, and attests them.
func (c *clef) rule(changes ...string) {
	c.t.Helper()
	rules, err := os.ReadFile("../funding/clef-rules.js")
	require.NoError(c.t, err)
	for i := 0; i < len(changes); i += 2 {
		require.Contains(c.t, string(rules), changes[i])
	}
	text := strings.NewReplacer(changes...).Replace(string(rules))
	require.NoError(c.t, os.WriteFile(c.path("rules.js"), []byte(text), 0o600))
	hash := sha256.Sum256([]byte(text))
	c.run(masterPassword+"\n", "attest", hex.EncodeToString(hash[:]))
}

var servesAt = regexp.MustCompile(`extapi_http : (http://127\.0\.0\.1:(\d+))/`)

// start starts the signer on a loopback port; 0 selects a free one.
func (c *clef) start(port int) {
	c.t.Helper()
	c.output = &logtest.Log{}
	c.cmd = c.command(
		"--keystore", c.path("keys"), "--rules", c.path("rules.js"), "--auditlog", "", "--nousb", "--lightkdf",
		"--chainid", strconv.Itoa(chaintest.SimulatedChainID), "--http", "--http.addr", "127.0.0.1",
		"--http.port", strconv.Itoa(port),
	)
	c.cmd.Stdin = strings.NewReader(masterPassword + "\n")
	c.cmd.Stdout = c.output
	c.cmd.Stderr = c.output
	require.NoError(c.t, c.cmd.Start())
	var match []string
	if !assertEventually(func() bool {
		match = servesAt.FindStringSubmatch(c.output.String())
		return match != nil
	}) {
		c.kill()
		require.Fail(c.t, "clef did not start", c.output.String())
	}
	c.url = match[1]
}

// port returns the signer's port, also after kill.
func (c *clef) port() int {
	c.t.Helper()
	port, err := strconv.Atoi(c.url[strings.LastIndexByte(c.url, ':')+1:])
	require.NoError(c.t, err)
	return port
}

// socket is the path of its IPC endpoint.
func (c *clef) socket() string { return filepath.Join(c.path("clef"), "clef.ipc") }

// kill kills the process. It can be repeated.
func (c *clef) kill() {
	if c.cmd.ProcessState == nil {
		_ = c.cmd.Process.Kill()
		_ = c.cmd.Wait()
	}
}

func assertEventually(condition func() bool) bool {
	deadline := time.Now().Add(time.Minute)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !condition() {
		if time.Now().After(deadline) {
			return false
		}
		<-tick.C
	}
	return true
}

// signedBy sets an external signer for the funding account.
func signedBy(t *testing.T, endpoint string, key *ecdsa.PrivateKey) func(*Config) {
	t.Helper()
	funding := externalFunding(t, endpoint, key)
	return func(cfg *Config) {
		cfg.Funding = funding
		cfg.Withdrawal = Withdrawal{Kind: Address, To: payee}
	}
}

// toPayee changes the rules so that they allow only payee as withdrawal address.
var toPayee = []string{
	`credentials = ""`, `credentials = "0x01` + strings.Repeat("0", 22) + strings.ToLower(payee.Hex()[2:]) + `"`,
}

// Deposits work with clef and our rules, over HTTP and over a socket.
func TestClefPays(t *testing.T) {
	t.Parallel()
	chain := chaintest.NewChain(t)
	key := chaintest.AccountKey(1)
	c := newClef(t, key, toPayee...)
	s := newScene(t, chain, 1, signedBy(t, c.url, key))
	s.Ask("a", 3)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(3)
	require.Empty(t, s.Detail())

	signedBy(t, c.socket(), key)(&s.cfg)
	s.Ask("b", 2)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(5)
}

// Deposits wait while clef rejects them, and continue when it approves.
func TestDepositsWaitWhileClefRejects(t *testing.T) {
	t.Parallel()
	chain := chaintest.NewChain(t)
	key := chaintest.AccountKey(1)
	c := newClef(t, key, append([]string{`contract = "0x00000000219a`, `contract = "0x11111111219a`}, toPayee...)...)
	s := newScene(t, chain, 1, signedBy(t, c.url, key))
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SignerRefused), s.Status())
	require.Contains(t, s.Detail(), `responded "request denied"`)
	require.Equal(t, map[fsmpb.DepositState]int{fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 2}, s.States())

	port := c.port()
	c.kill()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SignerUnavailable), s.Status())
	require.Contains(t, s.Detail(), "connection refused")

	c.rule(toPayee...)
	c.start(port)
	s.runUntilStable(d, leader)
	s.requirePaid(2)
	require.Empty(t, s.Status())
}

func TestClefWithoutAccount(t *testing.T) {
	t.Parallel()
	c := newClef(t, chaintest.AccountKey(2), toPayee...)
	s := newScene(t, chaintest.NewChain(t), 1, signedBy(t, c.url, chaintest.AccountKey(1)))
	s.Ask("a", 1)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	require.Equal(t, string(waiting.SignerRefused), s.Status())
	require.Contains(t, s.Detail(), "unknown account")
	require.Contains(t, s.Detail(), crypto.PubkeyToAddress(chaintest.AccountKey(1).PublicKey).Hex())
}

func TestClefRulesApproveOnlyOurDeposits(t *testing.T) {
	t.Parallel()
	key := chaintest.AccountKey(1)
	c := newClef(t, key, toPayee...)
	account := externalFunding(t, c.url, key)
	for name, change := range map[string]func(*types.DynamicFeeTx){
		"":                  func(*types.DynamicFeeTx) {},
		"another contract":  func(tx *types.DynamicFeeTx) { tx.To = &payee },
		"another amount":    func(tx *types.DynamicFeeTx) { tx.Value = chaintest.Ether(33) },
		"more gas":          func(tx *types.DynamicFeeTx) { tx.Gas = 400_001 },
		"a mad fee":         func(tx *types.DynamicFeeTx) { tx.GasFeeCap = big.NewInt(2001 * params.GWei) },
		"no call":           func(tx *types.DynamicFeeTx) { tx.Data = nil },
		"another call":      func(tx *types.DynamicFeeTx) { tx.Data = common.FromHex("0xc5f2892f") },
		"other credentials": func(tx *types.DynamicFeeTx) { tx.Data[4+8*32+31]++ },
		"another kind":      func(tx *types.DynamicFeeTx) { tx.Data[4+8*32]++ },
		"another offset":    func(tx *types.DynamicFeeTx) { tx.Data[4+1*32+31] = 0x80 },
	} {
		tx := depositTx(t)
		change(tx)
		signed, err := account.SignTx(t.Context(), types.NewTx(tx), big.NewInt(chaintest.SimulatedChainID))
		if name != "" {
			require.ErrorIs(t, err, funding.ErrRefused, name)
			continue
		}
		require.NoError(t, err)
		chain := types.LatestSignerForChainID(tx.ChainID)
		require.Equal(t, chain.Hash(types.NewTx(tx)), chain.Hash(signed), "signed something else")
	}
	_, err := account.SignTx(t.Context(), types.NewTx(depositTx(t)), big.NewInt(1))
	require.ErrorContains(t, err, "it signed for chain 1337 instead of 1")
	tx := depositTx(t)
	tx.ChainID = big.NewInt(1)
	_, err = account.SignTx(t.Context(), types.NewTx(tx), tx.ChainID)
	require.ErrorIs(t, err, funding.ErrRefused)
	require.ErrorContains(t, err, "chainid")
}

// depositTx returns a transaction that the rules approve.
func depositTx(t *testing.T) *types.DynamicFeeTx {
	t.Helper()
	credentials := append([]byte{1, 11: 0}, payee[:]...)
	input, _, err := chain.DepositCall(validator.DepositData{Credentials: validator.Credentials(credentials)})
	require.NoError(t, err)
	return &types.DynamicFeeTx{
		ChainID:   big.NewInt(chaintest.SimulatedChainID),
		Nonce:     7,
		To:        &chaintest.ContractAddress,
		Value:     chaintest.Ether(32),
		Data:      input,
		Gas:       gasLimit,
		GasTipCap: big.NewInt(params.GWei),
		GasFeeCap: big.NewInt(3 * params.GWei),
	}
}
