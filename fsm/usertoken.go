package fsm

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// UserTokenLevel is the feature level of tokens with the role user.
	UserTokenLevel = 4
	// MaxUserTokens is how many tokens one user of a cloud keeps. Scripts create one with every
	// kubeconfig, so another one replaces the oldest.
	MaxUserTokens = 32
	// reservedTokens of MaxTokens are not for the role user, whose tokens operators create too.
	reservedTokens = 1000

	roleUser = "user"
)

// IsTokenOf reports whether a token belongs to a user of this logical cloud.
func IsTokenOf(t *fsmpb.Token, project, cloud string) bool {
	return t.GetRole() == roleUser && t.GetCloud() == cloud && slices.Contains(t.GetProjects(), project)
}

func isUserToken(t *fsmpb.Token, level uint32) bool {
	return level >= UserTokenLevel && t.GetRole() == roleUser && len(t.GetProjects()) == 1 && len(t.GetNamespaces()) == 0
}

func namesUser(cloud *fsmpb.LogicalCloud, user string) bool {
	return user != "" && cloud.GetUser() == user || slices.Contains(cloud.GetUsers(), user)
}

// setTokenUser stores the name of the default user too, because the default can change.
func (w *entryTxn) setTokenUser(t *fsmpb.Token, cloud, user string) *Refusal {
	o := w.cloud(t.GetProjects()[0], cloud)
	user = cmp.Or(user, o.GetCloud().GetUser())
	switch {
	case o == nil:
		return refuseCloudUnknown(t.GetProjects()[0], truncate(cloud))
	case !namesUser(o.GetCloud(), user):
		return refuseObjectUnknown("user " + truncate(user) + " of " + objectText(o))
	}
	t.Cloud, t.User = cloud, user
	return nil
}

// bindToken limits a token without a cloud to the default user of one. Its value is the stored
// [*fsmpb.Token], which has another cloud if an earlier command bound it.
func (w *entryTxn) bindToken(asked *fsmpb.Token) Result {
	t := first[*fsmpb.Token](w.txn, tableTokens, []byte(asked.GetId()))
	switch {
	case t.GetRole() != roleUser:
		return Result{Refusal: refuseTokenUnknown(truncate(asked.GetId()))}
	case t.GetCloud() != "":
		return Result{Value: t}
	}
	t = proto.CloneOf(t)
	if no := w.setTokenUser(t, asked.GetCloud(), ""); no != nil {
		return Result{Refusal: no}
	}
	mustInsert(w.txn, tableTokens, t)
	w.record("token.bind", t.GetId(), tokenText(t))
	return Result{Value: t}
}

// revokingFormerUsers extends the handler that changes or deletes an object. Tokens must not outlive their user or
// cloud: they would be valid for the next one of that name.
func revokingFormerUsers[T interface{ GetObject() *fsmpb.Object }](handle func(*entryTxn, T) Result) func(*entryTxn, T) Result {
	return func(w *entryTxn, c T) Result {
		result := handle(w, c)
		if result.Refusal == nil && c.GetObject().GetCloud() != nil {
			w.revokeFormerUsers(c.GetObject())
		}
		return result
	}
}

func (w *entryTxn) revokeFormerUsers(o *fsmpb.Object) {
	project, name := o.GetCloud().GetProject(), o.GetCloud().GetMetadata().GetName()
	cloud := w.cloud(project, name).GetCloud()
	for _, t := range gather(lowerBound[*fsmpb.Token](w.txn, tableTokens, nil)) {
		if IsTokenOf(t, project, name) && !namesUser(cloud, t.GetUser()) {
			w.dropToken(t)
		}
	}
}
