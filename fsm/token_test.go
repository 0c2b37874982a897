package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func testToken(n byte) *fsmpb.Token {
	return &fsmpb.Token{
		Name:          "ci",
		Role:          "operator",
		Namespaces:    []string{"a", "b"},
		Sha256:        hash32(n),
		ExpiresWallMs: 9,
	}
}

func TestTokensAreCreatedAndRevoked(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	requested := testToken(1)
	// Only the state machine may set these fields.
	requested.Id = "mine"
	requested.CreatedBy = "me"
	requested.CreatedWallMs = 77
	made, isToken := r.ok(&fsmpb.CreateToken{Token: requested}).(*fsmpb.Token)
	require.True(t, isToken)
	require.Equal(t, hex.EncodeToString(hash32(1)[:8]), made.GetId())
	require.Equal(t, "tester", made.GetCreatedBy())
	require.Equal(t, r.wall, made.GetCreatedWallMs())
	require.True(t, proto.Equal(made, r.View().Token(made.GetId())))
	require.True(t, proto.Equal(made, r.View().TokenBySHA256([32]byte(hash32(1)))))
	require.Nil(t, r.View().TokenBySHA256([32]byte(hash32(2))))

	audits := r.View().Meta().GetNextAudit()
	require.True(t, proto.Equal(made, r.ok(&fsmpb.CreateToken{Token: testToken(1)}).(*fsmpb.Token)),
		"a repeat gives the same")
	require.Equal(t, audits, r.View().Meta().GetNextAudit(), "and is no news")
	for _, change := range []func(*fsmpb.Token){
		func(x *fsmpb.Token) { x.Role = "admin" },
		func(x *fsmpb.Token) { x.Name = "other" },
		func(x *fsmpb.Token) { x.Namespaces = nil },
		func(x *fsmpb.Token) { x.ExpiresWallMs = 0 },
	} {
		other := testToken(1)
		change(other)
		r.refused(TokenExists, &fsmpb.CreateToken{Token: other})
	}
	sameID := testToken(1)
	sameID.Sha256[31] ^= 1
	r.refused(TokenExists, &fsmpb.CreateToken{Token: sameID})

	restored := New()
	require.NoError(t, restored.Restore(bytes.NewReader(snapshot(t, r.View()))))
	require.True(t, proto.Equal(made, restored.View().TokenBySHA256([32]byte(hash32(1)))))

	r.ok(&fsmpb.RevokeToken{Id: made.GetId()})
	require.Nil(t, r.View().Token(made.GetId()))
	require.Nil(t, r.View().TokenBySHA256([32]byte(hash32(1))))
	r.refused(NotFound, &fsmpb.RevokeToken{Id: made.GetId()})
	var actions []string
	for a := range r.View().Audit(audits) {
		if a.GetOutcome() != audit.OutcomeDone {
			require.Contains(t, []string{"token.create", "token.revoke"}, a.GetAction())
			require.Equal(t, made.GetId(), a.GetObject())
			continue
		}
		actions = append(actions, a.GetAction()+" "+a.GetObject()+" "+a.GetDetail())
	}
	require.Equal(t, []string{
		"token.create " + made.GetId() + " operator ci in namespaces a,b until 9 ms",
		"token.revoke " + made.GetId() + " operator ci in namespaces a,b until 9 ms",
	}, actions)
}

func TestTokenExtensionNeverShortens(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ok(&fsmpb.CreateToken{Token: testToken(1)})
	r.ok(&fsmpb.CreateToken{Token: testToken(2)})
	a := tokenID(testToken(1))
	b := tokenID(testToken(2))
	expiries := func() []int64 {
		return []int64{r.View().Token(a).GetExpiresWallMs(), r.View().Token(b).GetExpiresWallMs()}
	}
	r.refused(NotFound, &fsmpb.ExtendTokens{Ids: []string{a, "revoked"}, ExpiresWallMs: 20})
	r.refused(Invalid, &fsmpb.ExtendTokens{Ids: []string{a}, ExpiresWallMs: -1})
	require.Equal(t, []int64{9, 9}, expiries())

	audits := r.View().Meta().GetNextAudit()
	require.Len(t, r.ok(&fsmpb.ExtendTokens{Ids: []string{a, b}, ExpiresWallMs: 20}), 2)
	extended := r.wall
	r.ok(&fsmpb.ExtendTokens{Ids: []string{a, b}, ExpiresWallMs: 20})
	r.ok(&fsmpb.ExtendTokens{Ids: []string{b}})
	r.ok(&fsmpb.ExtendTokens{Ids: []string{a, b}, ExpiresWallMs: 15})
	require.Equal(t, []int64{20, 0}, expiries())
	require.Equal(t, extended, r.View().Token(a).GetExtendedWallMs())
	var records []string
	for x := range r.View().Audit(audits + 1) {
		records = append(records, x.GetAction()+" "+x.GetObject()+" "+x.GetDetail())
	}
	require.Equal(t, []string{
		"token.extend " + a + " operator ci in namespaces a,b until 20 ms; was until 9 ms",
		"token.extend " + b + " operator ci in namespaces a,b until 20 ms; was until 9 ms",
		"token.extend " + b + " operator ci in namespaces a,b; was until 20 ms",
	}, records)
}

func TestTokenExtensionNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	extend := command(1, 1, &fsmpb.ExtendTokens{})
	require.ErrorIs(t, newReplicaAt(t, PoolLevel).View().Accepts(extend), Refused(FeatureRefused))
	require.NoError(t, newReplicaAt(t, SafeguardLevel).View().Accepts(extend))
}

func TestAuditorTokenNeedsItsLevel(t *testing.T) {
	t.Parallel()
	create := &fsmpb.CreateToken{Token: testToken(1)}
	create.Token.Role = "auditor"
	r := newReplicaAt(t, SplitLevel)
	r.refused(Invalid, create)
	r.ok(&fsmpb.RaiseFeatureLevel{Level: NetworkChangeLevel})
	r.ok(create)
}

func TestInvalidTokensAreRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	for name, change := range map[string]func(*fsmpb.Token){
		"no hash":         func(x *fsmpb.Token) { x.Sha256 = nil },
		"short hash":      func(x *fsmpb.Token) { x.Sha256 = x.GetSha256()[:31] },
		"no name":         func(x *fsmpb.Token) { x.Name = "" },
		"long name":       func(x *fsmpb.Token) { x.Name = strings.Repeat("n", maxTokenName+1) },
		"no role":         func(x *fsmpb.Token) { x.Role = "" },
		"role of a pod":   func(x *fsmpb.Token) { x.Role = "pod" },
		"other role":      func(x *fsmpb.Token) { x.Role = "Admin" },
		"empty namespace": func(x *fsmpb.Token) { x.Namespaces = []string{""} },
		"twice":           func(x *fsmpb.Token) { x.Projects = []string{"p", "p"} },
		"too many":        func(x *fsmpb.Token) { x.Projects = slices.Repeat([]string{"p"}, MaxTokenLimits+1) },
		"before 1970":     func(x *fsmpb.Token) { x.ExpiresWallMs = -1 },
	} {
		x := testToken(1)
		change(x)
		r.refusedIn(t, name, Invalid, &fsmpb.CreateToken{Token: x})
	}
	r.refused(Invalid, &fsmpb.CreateToken{})
	r.refused(NotFound, &fsmpb.RevokeToken{})
}

// fillTokens stores the maximum number of tokens. The first ones expire at these times, and the
// others never.
func (r *replica) fillTokens(expiries ...int64) (tokens []*fsmpb.Token) {
	// Commands would be slow, because createToken counts all tokens each time.
	txn := r.store.Load().db.Txn(true)
	defer txn.Commit()
	for i := range MaxTokens {
		sum := sha256.Sum256(orderKey(uint64(i)))
		token := &fsmpb.Token{Name: "n", Role: "viewer", Sha256: sum[:]}
		token.Id = tokenID(token)
		if i < len(expiries) {
			token.ExpiresWallMs = expiries[i]
		}
		mustInsert(txn, tableTokens, token)
		tokens = append(tokens, token)
	}
	return tokens
}

func TestTokensAreBounded(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	tokens := r.fillTokens()
	r.refused(TooManyTokens, &fsmpb.CreateToken{Token: testToken(1)})
	r.ok(&fsmpb.CreateToken{Token: tokens[5]}) // which exists
	r.ok(&fsmpb.RevokeToken{Id: tokens[0].GetId()})
	r.ok(&fsmpb.CreateToken{Token: testToken(1)})
}

func TestTokenThatExpiredFirstIsEvicted(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, HoldLevel-1)
	tokens := r.fillTokens(200, 100, 301)
	create := func(token *fsmpb.Token) error {
		token.ExpiresWallMs = 0
		return r.apply(command(r.term, 300, &fsmpb.CreateToken{Token: token}))[0].Err()
	}
	require.Error(t, create(testToken(1)), "older entries are decided as ever")

	r.ok(&fsmpb.RaiseFeatureLevel{Level: HoldLevel})
	require.NoError(t, create(testToken(1)))
	require.NoError(t, create(testToken(1)), "a repetition needs no room")
	require.Nil(t, r.View().Token(tokens[1].GetId()))
	require.NotNil(t, r.View().Token(tokens[0].GetId()))
	require.NoError(t, create(testToken(2)))
	require.Error(t, create(testToken(3)), "all others are valid")
}

func TestCheckDetectsInvalidTokens(t *testing.T) {
	t.Parallel()
	for want, x := range map[string]*fsmpb.Token{
		"has the hash of":    {Id: "1234", Name: "n", Role: "viewer", Sha256: hash32(1)},
		"token-hash-invalid": {Id: "1234", Name: "n", Role: "viewer", Sha256: []byte{1}},
		"token-role-invalid": {Id: hex.EncodeToString(hash32(1)[:8]), Name: "n", Role: "root", Sha256: hash32(1)},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			txn := r.store.Load().db.Txn(true)
			mustInsert(txn, tableTokens, x)
			txn.Commit()
			require.ErrorContains(t, r.View().Check(), want)
			require.ErrorIs(t, New().Restore(bytes.NewReader(snapshot(t, r.View()))), ErrDamaged)
		})
	}
}

// token updates the ledger for created, extended and revoked tokens.
func (l *ledger) token(t rapid.TB, c *fsmpb.Command) {
	t.Helper()
	if x := c.GetCreateToken().GetToken(); x != nil {
		l.tokens[tokenID(x)] = x
	}
	for _, id := range c.GetExtendTokens().GetIds() {
		require.Contains(t, l.tokens, id)
		x := proto.CloneOf(l.tokens[id])
		if until := c.GetExtendTokens().GetExpiresWallMs(); until == 0 || x.GetExpiresWallMs() == 0 {
			x.ExpiresWallMs = 0
		} else {
			x.ExpiresWallMs = max(x.GetExpiresWallMs(), until)
		}
		l.tokens[id] = x
	}
	if c.GetRevokeToken() != nil {
		require.Contains(t, l.tokens, c.GetRevokeToken().GetId())
		delete(l.tokens, c.GetRevokeToken().GetId())
	}
}

// checkTokens checks that exactly the created tokens that were not revoked are valid, with
// their limits.
func (l *ledger) checkTokens(t rapid.TB, after *stateCopy) {
	t.Helper()
	require.ElementsMatch(t, slices.Collect(maps.Keys(l.tokens)), slices.Collect(maps.Keys(after.tokens)))
	for id, x := range l.tokens {
		is := after.tokens[id]
		require.Equal(t, x.GetRole(), is.GetRole())
		require.Equal(t, x.GetSha256(), is.GetSha256())
		require.Equal(t, x.GetNamespaces(), is.GetNamespaces())
		require.Equal(t, x.GetExpiresWallMs(), is.GetExpiresWallMs())
	}
}

func drawToken(t *rapid.T, w *stateCopy) proto.Message {
	ids := slices.Sorted(maps.Keys(w.tokens))
	if len(ids) > 0 && oneIn(t, 3, "extend") {
		return &fsmpb.ExtendTokens{
			Ids:           rapid.SliceOfN(rapid.SampledFrom(append(ids, "none")), 1, 2).Draw(t, "ids"),
			ExpiresWallMs: rapid.SampledFrom([]int64{20, 30, 9, 5, 0, -1}).Draw(t, "expires"),
		}
	}
	if rapid.Bool().Draw(t, "revoke") {
		return &fsmpb.RevokeToken{Id: rapid.SampledFrom(append(ids, "", "none")).Draw(t, "id")}
	}
	x := testToken(rapid.Byte().Draw(t, "token") % 4)
	x.Role = rapid.SampledFrom([]string{"admin", "operator", "viewer", "viewer", "pod", ""}).Draw(t, "role")
	if oneIn(t, 3, "whole") {
		x.Namespaces = nil
	}
	if oneIn(t, 10, "short") {
		x.Sha256 = x.GetSha256()[:8]
	}
	return &fsmpb.CreateToken{Token: x}
}
