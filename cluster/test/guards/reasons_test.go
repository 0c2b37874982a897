package guards

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

type answer = *httptest.ResponseRecorder

// row says whether a reason ends a request, and how to get it from the first member.
type row struct {
	final bool
	// provoke is nil for a reason that is injected in place of the signer's decision.
	provoke func(*cluster) answer
}

const (
	final  = true
	asksOn = false
)

var reasons = map[string]row{
	"unconfirmed":   {final, func(c *cluster) answer { return c.pod().sign(c.voteForInvalidChain()) }},
	"fork-version":  {final, func(c *cluster) answer { return c.pod().sign(c.voteOfFormerFork()) }},
	"low-watermark": {final, func(c *cluster) answer { return c.pod().sign(c.chain.Block(firstSlot-1, 0)) }},
	"slashable":     {final, secondBlock(firstSlot)},
	"late-request":  {final, secondBlock(firstSlot - 1)},
	"fee-recipient": {final, func(c *cluster) answer {
		return c.pod().sign(duties.Registration(c.keys[0], fmt.Sprintf("0x%040x", 9)))
	}},
	"paused": {final, whilePaused},

	"history-unknown": {final, nil},
	"lost-race":       {final, nil},
	"not-in-share":    {final, nil},
	"pod-failed":      {final, nil},
	"exit-limit":      {final, nil},

	"unauthenticated": {asksOn, func(c *cluster) answer { return c.voteWithToken(strings.Repeat("0", len(c.token))) }},
	"expired-token":   {asksOn, func(c *cluster) answer { return c.voteWithToken(c.expiredToken) }},
	"no-credentials":  {asksOn, damaged(func(r *http.Request) { r.Header.Del("Authorization") })},
	"unknown-path":    {asksOn, damaged(func(r *http.Request) { r.URL.Path = "/other" })},
	"interrupted": {
		asksOn, damaged(func(r *http.Request) { r.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)) }),
	},
	"unknown-key": {
		asksOn, func(c *cluster) answer { return c.pod().signWith(fmt.Sprintf("0x%096x", 0), c.rightVote()) },
	},
	"not-holder":    {asksOn, func(c *cluster) answer { return c.pod(otherUID).sign(c.rightVote()) }},
	"quarantined":   {asksOn, nil},
	"no-share":      {asksOn, joinUnknownPool},
	"invalid":       {asksOn, onAnotherChain},
	"malformed":     {asksOn, func(c *cluster) answer { return c.pod().sign([]byte("{")) }},
	"not-signed":    {asksOn, func(c *cluster) answer { return c.pod().sign([]byte(`{"type":"VOLUNTARY_EXIT"}`)) }},
	"clock-differs": {asksOn, func(c *cluster) answer { return c.pod().sign(c.chain.Block(firstSlot-100, 0)) }},
	"unavailable":   {asksOn, func(c *cluster) answer { return c.pod().sign(c.chain.Block(firstSlot+100, 0)) }},

	"too-much-at-once":   {asksOn, func(c *cluster) answer { return c.pod().sign(bytes.Repeat([]byte(","), 1<<20)) }},
	"too-many-decisions": {asksOn, nil},
	"too-many-reports":   {asksOn, nil},
	"too-many-changes":   {asksOn, nil},
	"too-many-requests":  {asksOn, nil},
}

// otherCodes are the remaining codes of the state machine, which no duty gets today. They are
// injected, and must be final.
var otherCodes = strings.Fields(`
	account-stopped custody-fixed damaged-backup exists feature-level foreign-chain in-use
	incomplete key-in-use keyring-exists no-keystores not-found not-pending not-planned
	no-keys-left offers-unknown pool-short ran-elsewhere restore-incomplete restore-unconfirmed seed-exists
	seed-missing stale-fence stale-generation stale-index stale-keyring stale-nonce stale-seal
	stale-session token-exists too-many too-many-tokens wrong-state`)

// The table repeats the list of reasons on purpose: a change must be made in both.
func TestEveryListedReasonHasARow(t *testing.T) {
	t.Parallel()
	listed := make(map[string]bool)
	for _, r := range signerreason.All() {
		listed[string(r.Code)] = r.Class == signerreason.Final
	}
	tested := make(map[string]bool)
	for reason, row := range reasons {
		tested[reason] = row.final
	}
	require.Equal(t, listed, tested, "each reason needs a row that says whether it is final")
}

// The signer passes on any code of the state machine. So a new one must be listed as a reason, or
// be one that no duty gets.
func TestCodesOutsideTheListAreKnown(t *testing.T) {
	t.Parallel()
	var literals []string
	for _, folder := range []string{"fsm", "node/ethereum/signer", "node/ethereum/shares"} {
		names, err := filepath.Glob("../../../" + folder + "/*.go")
		require.NoError(t, err)
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				literals = append(literals, literalCodesIn(t, name)...)
			}
		}
	}
	require.ElementsMatch(t, otherCodes, literals, "add a code to fsm/signerreason, or else to otherCodes")
}

// literalCodesIn returns the string literals that a file declares as, or converts to, an
// [fsm.Code].
func literalCodesIn(t *testing.T, name string) (codes []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	collect := func(typ ast.Expr, values []ast.Expr) {
		if typ == nil || strings.TrimPrefix(types.ExprString(typ), "fsm.") != "Code" {
			return
		}
		for _, value := range values {
			if literal, ok := value.(*ast.BasicLit); ok {
				codes = append(codes, strings.Trim(literal.Value, `"`))
			}
		}
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.ValueSpec:
			collect(n.Type, n.Values)
		case *ast.CallExpr:
			collect(n.Fun, n.Args)
		case *ast.KeyValueExpr:
			collect(n.Key, []ast.Expr{n.Value})
		}
	}
	return codes
}

func TestRefusalReasonsPassThroughTheProxy(t *testing.T) {
	t.Parallel()
	rows := maps.Clone(reasons)
	for _, code := range otherCodes {
		rows[code] = row{final, nil}
	}
	rows["of-a-later-version"] = row{final, nil}

	for reason, row := range rows {
		if row.provoke != nil {
			withCluster(t, reason, confirm.Enforce, [3]beaconState{}, func(c *cluster) {
				c.check(reason, row.final, row.provoke)
			})
		}
	}
	withCluster(t, "injected", confirm.Enforce, [3]beaconState{}, func(c *cluster) {
		for reason, row := range rows {
			if row.provoke == nil {
				c.check(reason, row.final, injected(reason))
			}
		}
	})
}

// check lets the last member serve every request, as if it could not see what the others object to.
func (c *cluster) check(reason string, isFinal bool, provoke func(*cluster) answer) {
	last := c.members[2]
	last.asked.Store(0)
	last.replaceBy(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(wire.ClusterHeader, c.leader().View().Meta().GetClusterId())
		fmt.Fprintf(w,
			`{"signature":"0x%0192x","secondsPerSlot":12,`+
				`"slotsPerEpoch":4,"shareVersion":"1","covered":true,"keys":[%q]}`,
			1, c.keys[0])
	})
	w := provoke(c)
	require.Contains(c, c.members[0].counted(), reason, w.Body)
	if !isFinal {
		require.Equal(c, http.StatusOK, w.Code, "%s: %s", reason, w.Body)
		return
	}
	require.Equal(c, http.StatusPreconditionFailed, w.Code, reason)
	require.Contains(c, w.Body.String(), `"reason":"`+reason+`"`)
	require.Zero(c, last.asked.Load(), reason)
}

func injected(reason string) func(*cluster) answer {
	return func(c *cluster) answer {
		err := fmt.Errorf("%w: %w", signer.ErrRefused, &fsm.Refusal{Code: fsm.Code(reason)})
		c.members[0].refusal.Store(&err)
		c.members[1].refusal.Store(&err)
		return c.pod().sign(c.rightVote())
	}
}

func secondBlock(slot int64) func(*cluster) answer {
	return func(c *cluster) answer {
		p := c.pod()
		p.mustSign(c.chain.Block(firstSlot, 0))
		return p.sign(c.chain.Block(slot, 1))
	}
}

func whilePaused(c *cluster) answer {
	c.must(fsmpb.NewCommand(&fsmpb.PauseSigning{
		Reason: "test", Targets: []*fsmpb.PauseTarget{{Scope: fsmpb.PauseTarget_SCOPE_KEY, Name: c.keys[0]}},
	}))
	return c.pod().sign(c.rightVote())
}

func (c *cluster) voteWithToken(token string) answer {
	return c.pod(func(cfg *signerproxy.Config) { cfg.Client.TokenFile = c.file([]byte(token)) }).sign(c.rightVote())
}

// damaged changes the request on its way to the first two members.
func damaged(change func(*http.Request)) func(*cluster) answer {
	return func(c *cluster) answer {
		for _, m := range c.members[:2] {
			m.replaceBy(func(w http.ResponseWriter, r *http.Request) {
				r = r.Clone(r.Context())
				change(r)
				m.api.ServeHTTP(w, r)
			})
		}
		return c.pod().sign(c.rightVote())
	}
}

func otherUID(cfg *signerproxy.Config) { cfg.PodUID = "other" }

func onAnotherChain(c *cluster) answer {
	other := c.chain
	other.GenesisValidatorsRoot = fmt.Sprintf("0x%064x", 1)
	return c.pod().sign(other.Attestation(firstSlot, 0))
}

func joinUnknownPool(c *cluster) answer {
	p := c.pod(otherUID, func(cfg *signerproxy.Config) { cfg.Share = &signerproxy.ShareConfig{Pool: "unknown"} })
	listener := rafttest.Listen(c, rafttest.Address())
	var serving sync.WaitGroup
	serving.Go(func() { _ = p.proxy.Serve(c.Context(), listener) })
	c.Cleanup(serving.Wait)
	// The pod joins once its client has polled.
	p.send(http.MethodGet, "/api/v1/eth2/publicKeys", nil)
	c.goTo(firstSlot+1, time.Second)
	return p.send(http.MethodGet, "/api/v1/eth2/publicKeys", nil)
}

// A follower learns that an entry is committed only with the leader's next message, and virtual
// time stands still until then.
func TestMemberCatchesUpBeforeItRefusesAFeeRecipient(t *testing.T) {
	t.Parallel()
	withCluster(t, "follower", confirm.Enforce, [3]beaconState{}, func(c *cluster) {
		p := c.pod()
		for filler := range byte(10) {
			p.mustSign(duties.Registration(c.keys[0], c.setRecipient(2+filler)))
		}
		require.Zero(c, c.members[1].asked.Load())
	})
}
