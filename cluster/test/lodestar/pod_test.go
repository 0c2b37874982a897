//go:build e2e

package lodestar

import (
	"embed"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/programs"
)

//go:embed *.mjs
var scripts embed.FS

// pod runs Lodestar's validator client and `keysteward signer-proxy`.
type pod struct {
	name, uid string
	keys      []string
	chain     duties.Chain
	proxy     string // URL
	lines     *output
	started   int64 // slot
}

// event is a line that client.mjs prints.
type event struct {
	Kind, Key, Text string
	Slot            int64
	Signed          [][2]hexutil.Bytes // signing roots and signatures
}

// verify reports whether all signatures of the message are valid.
func (e event) verify(t *testing.T) bool {
	t.Helper()
	key, err := validator.ParsePublicKey(e.Key)
	require.NoError(t, err)
	for _, s := range e.Signed {
		if !validator.Signature(s[1]).Verify(key, [32]byte(s[0])) {
			return false
		}
	}
	return len(e.Signed) > 0
}

// startPod allocates keys, signs with one of them at once, and starts the validator client.
func (c *cluster) startPod(t *testing.T, name string) *pod {
	t.Helper()
	p := &pod{name: name, chain: c.chain, lines: new(output)}
	p.uid, p.keys = c.allocate(t, name)
	leader := c.leader(t)
	signers := []string{leader.Signer} // the one that will be killed is preferred
	for _, n := range c.Nodes {
		if n != leader {
			signers = append(signers, n.Signer)
		}
	}
	log := start(t, nil, programs.Path(t, "keysteward"), "signer-proxy", "--signer", strings.Join(signers, ","),
		"--token-file", c.AdminTokenFile, "--pod-uid", p.uid, "--listen", "127.0.0.1:0")
	listening := regexp.MustCompile(`listen=(\S+)`)
	require.Eventually(t, func() bool { return listening.MatchString(log.String()) }, patience, 10*time.Millisecond,
		"the proxy does not start")
	p.proxy = "http://" + listening.FindStringSubmatch(log.String())[1]
	require.NoError(t, p.sign(t, p.keys[0], c.chain.SyncMessage(c.chain.Slot(time.Now()))))

	p.startLodestar(t, c.Chain.ForkVersion)
	return p
}

func (p *pod) startLodestar(t *testing.T, forkVersion string) {
	t.Helper()
	node, err := exec.LookPath("node")
	require.NoError(t, err, "Lodestar needs Node.js")
	dir := withScripts(t, "lodestar")
	options, err := json.Marshal(map[string]any{
		"signer":                p.proxy,
		"genesisForkVersion":    forkVersion,
		"genesisTime":           p.chain.GenesisTime,
		"genesisValidatorsRoot": p.chain.GenesisValidatorsRoot,
		"secondsPerSlot":        p.chain.SecondsPerSlot,
	})
	require.NoError(t, err)
	start(t, p.lines, node, filepath.Join(dir, "client.mjs"), string(options))
	require.Eventually(t, func() bool {
		events := p.published("started")
		if len(events) > 0 {
			p.started = events[0].Slot + 2 // it fetches its duties first
		}
		return len(events) > 0
	}, patience, 20*time.Millisecond, "Lodestar does not start")
}

// sign sends a request past Lodestar.
func (p *pod) sign(t *testing.T, key string, request []byte) error {
	t.Helper()
	signer := duties.New([]string{p.proxy}, "", "", nil)
	defer signer.Close()
	_, err := signer.Sign(t.Context(), key, request)
	return err
}

// published returns what Lodestar published of a kind.
func (p *pod) published(kind string) (list []event) {
	text := p.lines.String()
	for line := range strings.Lines(text[:strings.LastIndexByte(text, '\n')+1]) {
		var e event
		if err := json.Unmarshal([]byte(line), &e); err == nil && e.Kind == kind {
			list = append(list, e)
		}
	}
	return list
}

// last returns the highest slot of a kind.
func (p *pod) last(kind string) (slot int64) {
	for _, e := range p.published(kind) {
		slot = max(slot, e.Slot)
	}
	return slot
}

func (p *pod) errors() string {
	var text strings.Builder
	for _, e := range p.published("error") {
		text.WriteString(e.Text + "\n")
	}
	return text.String()
}

func (p *pod) awaitBlock(t *testing.T, slot int64) {
	t.Helper()
	require.Eventually(t, func() bool { return p.last("block") >= slot }, patience,
		50*time.Millisecond, "no block in slot %d: %s",
		slot, p.lines)
}

// requireDuties checks all signatures, and that no duty from the start to a slot was missed unless
// it is excused. After a delay, Lodestar can repeat a duty.
func (p *pod) requireDuties(t *testing.T, to int64, excused func(due time.Time) bool) {
	t.Helper()
	type duty struct {
		kind string
		slot int64
	}
	done := make(map[duty]int)
	for kind, least := range map[string]int{
		"block": 1, "attestation": 1, "aggregate": 1, "sync": 1, "contribution": 0, "registration": validators,
	} {
		events := p.published(kind)
		assert.GreaterOrEqual(t, len(events), least, "%s of pod %s", kind, p.name)
		for _, e := range events {
			assert.True(t, e.verify(t), "pod %s published an invalid signature: %+v", p.name, e)
			done[duty{kind, e.Slot}]++
		}
	}
	for slot := p.started; slot <= to; slot++ {
		if excused(p.chain.Start(slot)) {
			t.Logf("slot %d had no leader", slot)
			continue
		}
		assert.GreaterOrEqual(t, done[duty{"block", slot}], 1, "blocks of pod %s in slot %d", p.name, slot)
		assert.GreaterOrEqual(t, done[duty{"sync", slot}], 2,
			"sync committee messages of pod %s in slot %d", p.name, slot)
		if slot%2 == 0 {
			assert.GreaterOrEqual(t, done[duty{"attestation", slot}], 1,
				"attestations of pod %s in slot %d", p.name, slot)
		}
	}
}
