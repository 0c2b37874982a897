package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// AccountNamespace is the namespace for users' service accounts. Users need such accounts if they
// have an identity (they sign in with OIDC), and in clusters that do not sign client certificates.
// If the accounts were in the cloud's own namespace, a user who may create pods could act as any
// other user.
const AccountNamespace = "keysteward-users"

// tokenSeconds is the lifetime of tokens if the cloud sets no expiration. It is also the maximum
// lifetime for a user with an identity, whose access must end soon after she loses her account at
// the identity provider.
const tokenSeconds = 3600

// Token returns a new service-account token for the user that row belongs to. The token is not
// stored. The error is a [*Problem].
func (c *Controller) Token(ctx context.Context, row *fsmpb.Certificate) (string, error) {
	conn, view, err := c.connection(ctx, clusterOf(row))
	if err != nil {
		return "", problemOf(err)
	}
	return conn.token(ctx, view, row, AccountName(view, row))
}

func (c *clusterConnection) token(
	ctx context.Context, view *fsm.View, row *fsmpb.Certificate, account string,
) (string, error) {
	cloud := cloudOf(view, row)
	seconds := cmp.Or(int64(cloud.GetExpirationSeconds()), tokenSeconds)
	if fsm.HasIdentity(cloud, row.GetGeneration()) {
		seconds = min(seconds, tokenSeconds)
	}
	token, err := c.core.Token(ctx, AccountNamespace, account, seconds)
	if err != nil {
		return "", problemOf(err)
	}
	return token, nil
}

// applyAccount applies a service account. It creates AccountNamespace if necessary; that namespace
// is never deleted.
func (c *clusterConnection) applyAccount(ctx context.Context, account *kubeclient.ApplyConfiguration) error {
	_, err := c.core.ServiceAccounts(AccountNamespace).Apply(ctx, account, applyOptions)
	if !apierrors.IsNotFound(err) {
		return err
	}
	_, err = c.core.Namespaces().Create(ctx,
		&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: AccountNamespace}}, metav1.CreateOptions{})
	if isDenial(err) {
		return reasonErrorf(CodeApplyFailed,
			"cannot create namespace %s for the service accounts of users: create it with kubectl: %s",
			AccountNamespace, explain(err).detail)
	}
	if err == nil || apierrors.IsAlreadyExists(err) {
		_, err = c.core.ServiceAccounts(AccountNamespace).Apply(ctx, account, applyOptions)
	}
	return err
}

// tryToken logs in with a token of the service account checkUser. That account has no permissions,
// and is never deleted.
func (c *clusterConnection) tryToken(ctx context.Context) error {
	token, err := c.core.Token(ctx, AccountNamespace, checkUser, certificate.MinExpirationSeconds)
	if apierrors.IsNotFound(err) {
		meta := kubeclient.ApplyMeta{Name: checkUser, Namespace: AccountNamespace}
		err = c.applyAccount(ctx, kubeclient.NewApplyConfiguration(core.SchemeGroupVersion, "ServiceAccount", meta))
		if err == nil {
			token, err = c.core.Token(ctx, AccountNamespace, checkUser, certificate.MinExpirationSeconds)
		}
	}
	if err != nil {
		return fmt.Errorf("get a test token: %w", err)
	}
	err = c.authenticate(ctx, credential{
		user:  "system:serviceaccount:" + AccountNamespace + ":" + checkUser,
		token: token,
	})
	if errors.Is(err, errNotAuthenticated) {
		return reasonErrorf(CodeLoginRefused, "users cannot log in at %s, "+
			"with neither certificates nor tokens of service accounts (%v): "+
			"if this is a gateway or proxy, such as Rancher, "+
			"give keysteward clouds clusters update the API server's own address",
			cmp.Or(c.userEndpoint, c.cluster.Server), err)
	}
	return err
}

// namespaceOf returns the namespace in which to list objects of a kind, or "" for all namespaces.
func namespaceOf(kind schema.GroupVersionResource) string {
	if kind == serviceAccounts {
		return AccountNamespace
	}
	return ""
}
