package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit access tokens.
const (
	// MaxTokens is the maximum number of tokens, including expired ones.
	MaxTokens = 10_000
	// MaxTokenLimits is the maximum number of namespaces, and of projects, for one token.
	MaxTokenLimits = 100
	maxTokenName   = 128
)

func isPodToken(t *fsmpb.Token, level uint32) bool {
	oneNamespace := len(t.GetNamespaces()) == 1 && len(t.GetProjects()) == 0
	validPod := t.GetPod() != "" && len(t.GetPod()) <= maxName
	return podsHaveTokens.holdsAt(level) && t.GetRole() == "pod" &&
		oneNamespace && validPod && t.GetMaxKeys() > 0
}

// tokenRoles lists the roles that an access token can have at every feature level.
var tokenRoles = []string{"admin", "operator", "viewer"}

func hasValidRole(t *fsmpb.Token, level uint32) bool {
	isAuditor := auditorsHaveTokens.holdsAt(level) && t.GetRole() == "auditor"
	return slices.Contains(tokenRoles, t.GetRole()) || isAuditor || isUserToken(t, level) || isPodToken(t, level)
}

// Token returns the access token with the ID, or nil if there is none.
func (v *View) Token(id string) *fsmpb.Token {
	return rowByID(v.txn, tableTokens, []byte(id))
}

// TokenBySHA256 returns the access token with the hash, or nil if there is none. It may have
// expired.
func (v *View) TokenBySHA256(hash [sha256.Size]byte) *fsmpb.Token {
	for t := range rows(v.txn, tableTokens, indexHash, hash[:]...) {
		return t
	}
	return nil
}

// Tokens iterates over the access tokens in the order of their IDs, starting at from.
func (v *View) Tokens(from string) iter.Seq[*fsmpb.Token] {
	return rowsFrom(v.txn, tableTokens, []byte(from))
}

// tokenID returns the first bytes of the token's hash in hex. They reveal nothing about the token,
// which is 32 random bytes.
func tokenID(t *fsmpb.Token) string {
	const part = 8
	return hex.EncodeToString(t.GetSha256()[:min(part, len(t.GetSha256()))])
}

// createToken stores an access token. The result is the stored [*fsmpb.Token]. Repeating it with
// the same content changes nothing.
func (w tokenTxn) createToken(c *fsmpb.CreateToken) Result {
	requested := c.GetToken()
	if c.GetBind() {
		return w.bindToken(requested)
	}
	if refusal := checkTokenAt(requested, w.meta.GetFeatureLevel()); refusal != nil {
		return Result{Refusal: refusal}
	}
	t := &fsmpb.Token{
		Id: tokenID(requested), Name: requested.GetName(), Role: requested.GetRole(),
		Namespaces: requested.GetNamespaces(), Projects: requested.GetProjects(),
		Sha256: requested.GetSha256(), ExpiresWallMs: requested.GetExpiresWallMs(),
		CreatedWallMs: w.cmd.GetWallMs(), CreatedBy: truncate(w.cmd.GetCaller().GetName()),
	}
	if w.follows(poolsExist) {
		t.Pools = requested.GetPools()
	}
	if w.follows(tokensShareAllowances) {
		t.Allowance = truncate(requested.GetAllowance())
	}
	if isPodToken(requested, w.meta.GetFeatureLevel()) {
		t.Pod = requested.GetPod()
		t.MaxKeys = requested.GetMaxKeys()
	}
	if t.GetRole() == roleUser && requested.GetCloud() != "" {
		if refusal := w.setTokenUser(t, requested.GetCloud(), requested.GetUser()); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	if old := rowByID(w.txn, tableTokens, []byte(t.GetId())); old != nil {
		repeated := proto.CloneOf(t)
		repeated.CreatedWallMs = old.GetCreatedWallMs()
		repeated.CreatedBy = old.GetCreatedBy()
		repeated.Allowance = old.GetAllowance()
		if proto.Equal(repeated, old) {
			return Result{Value: old}
		}
		if old.GetSuspended() {
			return Result{Refusal: refuseTokenSuspended(old.GetId())}
		}
		return Result{Refusal: refuseTokenExists(old.GetId(), old.GetName(), old.GetRole())}
	}
	if refusal := w.enforceTokenLimits(t); refusal != nil {
		return Result{Refusal: refusal}
	}
	mustInsert(w.txn, tableTokens, t)
	w.record(auditaction.TokenCreate, t.GetId(), tokenText(t))
	if t.GetRole() == "admin" {
		w.countGraveChange(graveAdminToken)
	}
	return Result{Value: t}
}

// enforceTokenLimits enforces the limits on the number of tokens before t is stored. If t belongs
// to a user who already has MaxUserTokens, that user's oldest token is revoked. If the cluster has
// too many tokens, those that expired first are revoked. t is refused if that would not be enough.
func (w tokenTxn) enforceTokenLimits(t *fsmpb.Token) *Refusal {
	n := 0
	var own, expired []*fsmpb.Token
	for other := range rowsFrom(w.txn, tableTokens, nil) {
		n++
		if t.GetCloud() != "" && IsTokenOf(other, t.GetProjects()[0], t.GetCloud()) && other.GetUser() == t.GetUser() {
			own = append(own, other)
		}
		if end := other.GetExpiresWallMs(); end > 0 && end <= w.cmd.GetWallMs() && w.follows(expiredTokensAreEvicted) {
			expired = append(expired, other)
		}
	}
	excess := n + 1 - MaxTokens
	if t.GetRole() == roleUser {
		excess += reservedTokens
	}
	switch {
	case len(own) >= MaxUserTokens:
		w.dropToken(slices.MinFunc(own, func(a, b *fsmpb.Token) int {
			return cmp.Compare(a.GetCreatedWallMs(), b.GetCreatedWallMs())
		}))
	case excess > len(expired):
		return refuseTooManyTokens(n)
	case excess > 0:
		slices.SortStableFunc(expired, func(a, b *fsmpb.Token) int {
			return cmp.Compare(a.GetExpiresWallMs(), b.GetExpiresWallMs())
		})
		for _, old := range expired[:excess] {
			w.dropToken(old)
		}
	}
	return nil
}

// extendTokens postpones the expiry of tokens, including expired ones. It never shortens a token's
// life, so a command that arrives late cannot undo a later one. A suspended token stays suspended.
// The result is a slice with the stored [*fsmpb.Token] for each ID.
func (w tokenTxn) extendTokens(c *fsmpb.ExtendTokens) Result {
	expires := c.GetExpiresWallMs()
	if expires < 0 {
		return Result{Refusal: refuseTokenExpiryInvalid()}
	}
	for _, id := range c.GetIds() {
		if rowByID(w.txn, tableTokens, []byte(id)) == nil {
			return Result{Refusal: refuseTokenUnknown(truncate(id))}
		}
	}
	tokens := make([]*fsmpb.Token, len(c.GetIds()))
	for i, id := range c.GetIds() {
		t := rowByID(w.txn, tableTokens, []byte(id))
		if old := t.GetExpiresWallMs(); old != 0 && (expires == 0 || expires > old) {
			t = proto.CloneOf(t)
			t.ExpiresWallMs = expires
			t.ExtendedWallMs = w.cmd.GetWallMs()
			mustInsert(w.txn, tableTokens, t)
			w.record(auditaction.TokenExtend, id, fmt.Sprintf("%s; was until %s", tokenText(t), audit.Time(old)))
		}
		tokens[i] = t
	}
	return Result{Value: tokens}
}

// revokeToken deletes a token.
func (w tokenTxn) revokeToken(c *fsmpb.RevokeToken) Result {
	t := rowByID(w.txn, tableTokens, []byte(c.GetId()))
	if t == nil {
		return Result{Refusal: refuseTokenUnknown(truncate(c.GetId()))}
	}
	w.dropToken(t)
	return Result{}
}

func (w tokenTxn) dropToken(t *fsmpb.Token) {
	mustDelete(w.txn, tableTokens, t)
	w.record(auditaction.TokenRevoke, t.GetId(), tokenText(t))
}

// tokenText describes a token's rights in audit records.
func tokenText(t *fsmpb.Token) string {
	text := t.GetRole() + " " + t.GetName()
	if len(t.GetNamespaces()) > 0 {
		text += " in namespaces " + strings.Join(t.GetNamespaces(), ",")
	}
	if len(t.GetProjects()) > 0 {
		text += " in projects " + strings.Join(t.GetProjects(), ",")
	}
	if len(t.GetPools()) > 0 {
		text += " in pools " + strings.Join(t.GetPools(), ",")
	}
	if t.GetCloud() != "" {
		text += " as " + t.GetUser() + " of cloud " + t.GetCloud()
	}
	if t.GetPod() != "" {
		text += " for pod " + t.GetPod() + " with at most " + plural(int(t.GetMaxKeys()), "key")
	}
	if t.GetExpiresWallMs() != 0 {
		text += fmt.Sprintf(" until %s", audit.Time(t.GetExpiresWallMs()))
	}
	return truncate(text)
}

func checkToken(t *fsmpb.Token) *Refusal { return checkTokenAt(t, FeatureLevel) }

func checkTokenAt(t *fsmpb.Token, level uint32) *Refusal {
	switch {
	case len(t.GetSha256()) != sha256.Size:
		return refuseTokenHashInvalid(sha256.Size, len(t.GetSha256()))
	case t.GetName() == "" || len(t.GetName()) > maxTokenName:
		return refuseTokenNameInvalid(maxTokenName)
	case !hasValidRole(t, level):
		return refuseTokenRoleInvalid(truncate(t.GetRole()), strings.Join(tokenRoles, ", "))
	case t.GetExpiresWallMs() < 0:
		return refuseTokenExpiryInvalid()
	}
	for _, list := range [][]string{t.GetNamespaces(), t.GetProjects(), t.GetPools()} {
		if len(list) > MaxTokenLimits {
			return refuseTokenLimitsTooMany(len(list), MaxTokenLimits)
		}
		for i, name := range list {
			if name == "" || len(name) > maxName || slices.Contains(list[:i], name) {
				return refuseTokenLimitInvalid(truncate(name))
			}
		}
	}
	return nil
}

// checkTokens checks that every token is valid, and stored under its own ID and hash.
func (c *invariantChecker) checkTokens() {
	n := 0
	for t := range c.view.Tokens("") {
		n++
		if refusal := checkToken(t); refusal != nil {
			c.failf("token %s: %w", t.GetId(), refusal)
			continue
		}
		if t.GetCloud() != "" && hasIdentity(c.view.Cloud(cmp.Or(t.GetProjects()...), t.GetCloud()), t.GetUser()) {
			c.failf("token %s is for a user with an identity", t.GetId())
		}
		if t.GetId() != tokenID(t) {
			c.failf("token %s has the hash of %s", t.GetId(), tokenID(t))
		}
		if found := c.view.TokenBySHA256([sha256.Size]byte(t.GetSha256())); found.GetId() != t.GetId() {
			c.failf("token %s is not found by its hash, %q is", t.GetId(), found.GetId())
		}
	}
	if n > MaxTokens {
		c.failf("%d tokens, at most %d may be", n, MaxTokens)
	}
}

const (
	// MaxUserTokens is the maximum number of tokens for one user of a cloud. Scripts create a token
	// with every kubeconfig, so a further token replaces the oldest one instead of being refused.
	MaxUserTokens = 32
	// reservedTokens is how many of the MaxTokens places are kept for roles other than "user".
	// Operators can create user tokens, and without this reserve they could leave no room for any
	// other token.
	reservedTokens = 1000

	roleUser = "user"
)

// IsTokenOf reports whether a token belongs to a user of this logical cloud.
func IsTokenOf(t *fsmpb.Token, project, cloud string) bool {
	return t.GetRole() == roleUser && t.GetCloud() == cloud && slices.Contains(t.GetProjects(), project)
}

func isUserToken(t *fsmpb.Token, level uint32) bool {
	oneProject := len(t.GetProjects()) == 1 && len(t.GetNamespaces()) == 0
	return cloudUsersHaveTokens.holdsAt(level) && t.GetRole() == roleUser && oneProject
}

func namesUser(cloud *fsmpb.LogicalCloud, user string) bool {
	isMainUser := user != "" && cloud.GetUser() == user
	return isMainUser || slices.Contains(cloud.GetUsers(), user)
}

// setTokenUser binds a token to a user of a cloud. An empty user means the cloud's default user.
// The token stores that user's actual name, because the default can change.
func (w tokenTxn) setTokenUser(t *fsmpb.Token, cloud, user string) *Refusal {
	o := w.clouds().cloud(t.GetProjects()[0], cloud)
	user = cmp.Or(user, o.GetCloud().GetUser())
	switch {
	case o == nil:
		return refuseCloudUnknown(t.GetProjects()[0], truncate(cloud))
	case !namesUser(o.GetCloud(), user):
		return refuseObjectUnknown("user " + truncate(user) + " of " + objectText(o))
	case hasIdentity(o.GetCloud(), user):
		return refuseIdentityExcludesTokens(user, objectText(o))
	}
	t.Cloud = cloud
	t.User = user
	return nil
}

// bindToken binds a token that has no cloud yet to the default user of the given cloud. The result
// is the stored [*fsmpb.Token]. If an earlier command has already bound the token, it stays
// unchanged and may refer to a different cloud.
func (w tokenTxn) bindToken(requested *fsmpb.Token) Result {
	t := rowByID(w.txn, tableTokens, []byte(requested.GetId()))
	switch {
	case t.GetRole() != roleUser:
		return Result{Refusal: refuseTokenUnknown(truncate(requested.GetId()))}
	case t.GetCloud() != "":
		return Result{Value: t}
	}
	t = proto.CloneOf(t)
	if refusal := w.setTokenUser(t, requested.GetCloud(), ""); refusal != nil {
		return Result{Refusal: refusal}
	}
	mustInsert(w.txn, tableTokens, t)
	w.record(auditaction.TokenBind, t.GetId(), tokenText(t))
	return Result{Value: t}
}

// revokingFormerUsers wraps a handler that changes or deletes an object. If the handler removes
// users from a cloud or deletes the cloud, the wrapper revokes those users' tokens. Otherwise an
// old token would be valid for a later user or cloud with the same name. It also revokes the tokens
// of users who have been given an identity, which ties a user to a person who signs in
// (cloud_identity.go).
func revokingFormerUsers[T interface{ GetObject() *fsmpb.Object }](
	handle func(cloudTxn, T) Result,
) func(cloudTxn, T) Result {
	return func(w cloudTxn, c T) Result {
		result := handle(w, c)
		if result.Refusal == nil && c.GetObject().GetCloud() != nil {
			w.tokens().revokeFormerUsers(c.GetObject())
		}
		return result
	}
}

func (w tokenTxn) revokeFormerUsers(o *fsmpb.Object) {
	project := o.GetCloud().GetProject()
	name := o.GetCloud().GetMetadata().GetName()
	cloud := w.clouds().cloud(project, name).GetCloud()
	for _, t := range collectRows(rowsFrom(w.txn, tableTokens, nil)) {
		if IsTokenOf(t, project, name) && (!namesUser(cloud, t.GetUser()) || hasIdentity(cloud, t.GetUser())) {
			w.dropToken(t)
		}
	}
}
