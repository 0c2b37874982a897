// Package kubeaccount creates the service account that Keysteward uses in a Kubernetes cluster. It
// runs on the administrator's machine, so that the administrator's credential never leaves that
// machine.
package kubeaccount

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/client/internal/kubefile"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

const (
	// Name is the name of the service account, and of its Secret, ClusterRole and
	// ClusterRoleBinding.
	Name = "keysteward-registered"
	// DefaultNamespace is the namespace that account.yaml names.
	DefaultNamespace = "kube-system"

	namespacesPath = "/api/v1/namespaces"
	rbacPath       = "/apis/rbac.authorization.k8s.io/v1"
)

// Account is the result of [Create].
type Account struct {
	// Cluster has the connection settings, with the account's token as the credential.
	Cluster   kubeconfig.Cluster
	Namespace string
	// Former is the namespace of an earlier account, which has lost its permissions to this one. It
	// is usually empty.
	Former string
	// Unchecked says why Kubernetes could not be asked whether it accepts the token. It is usually
	// nil.
	Unchecked error
}

//go:embed account.yaml
var manifests string

// Create applies the account's manifests in a namespace, which it creates if necessary. If
// namespace is empty, the account stays where it is, and a new one goes to [DefaultNamespace]. The
// argument admin is an administrator's flattened kubeconfig, which may run an exec plugin. A
// repeated call returns the same token, or an error if Kubernetes no longer accepts that token.
func Create(ctx context.Context, admin []byte, namespace string) (Account, error) {
	api, err := connect(admin)
	if err != nil {
		return Account{}, fmt.Errorf("use the administrator's kubeconfig: %w", err)
	}
	defer utilnet.CloseIdleConnectionsFor(api.Client.Transport)
	const failed = "create the account, which needs a cluster administrator's kubeconfig: %w"
	current, err := currentNamespace(ctx, api)
	if err != nil {
		return Account{}, fmt.Errorf(failed, err)
	}
	account := Account{Namespace: cmp.Or(namespace, current, DefaultNamespace)}
	if current != account.Namespace {
		account.Former = current
	}
	moves := account.Former != ""
	token, err := applyAll(ctx, api, account.Namespace, moves)
	if err != nil {
		return Account{}, fmt.Errorf(failed, err)
	}
	err = review(ctx, api, token)
	if errors.Is(err, errRejected) {
		return Account{}, explainRejection(err, account.Namespace)
	}
	account.Unchecked = err
	if moves {
		// The former account keeps its permissions until the new one has a usable token.
		if err := bind(ctx, api, account.Namespace); err != nil {
			return Account{}, fmt.Errorf(failed, err)
		}
	}
	account.Cluster, err = WithToken(admin, token)
	return account, err
}

// currentNamespace returns the namespace of the account that has the permissions, or "" if there is
// none.
func currentNamespace(ctx context.Context, api *rest.RESTClient) (string, error) {
	result := api.Get().AbsPath(rbacPath, "clusterrolebindings", Name).Do(ctx)
	if apierrors.IsNotFound(result.Error()) {
		return "", nil
	}
	var binding rbac.ClusterRoleBinding
	if err := decode(result, &binding); err != nil {
		return "", fmt.Errorf("read clusterrolebindings/%s: %w", Name, err)
	}
	for _, subject := range binding.Subjects {
		if subject.Kind == rbac.ServiceAccountKind && subject.Name == Name {
			return subject.Namespace, nil
		}
	}
	return "", nil
}

// WithToken returns the connection settings from a flattened kubeconfig, with the user's credential
// replaced by token.
func WithToken(flat []byte, token string) (kubeconfig.Cluster, error) {
	config, err := kubeconfig.Load(flat)
	if err != nil {
		return kubeconfig.Cluster{}, err
	}
	for name := range config.AuthInfos {
		config.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: token}
	}
	text, err := clientcmd.Write(*config)
	if err != nil {
		return kubeconfig.Cluster{}, fmt.Errorf("encode kubeconfig: %w", err)
	}
	defer clear(text)
	return kubeconfig.Parse(text)
}

func connect(flat []byte) (*rest.RESTClient, error) {
	config, err := kubefile.ClientConfig(flat)
	if err != nil {
		return nil, err
	}
	return rest.UnversionedRESTClientFor(config)
}

// applyAll applies the manifests, waits until Kubernetes has put the token into the Secret, and
// returns the token. If the account moves, it leaves out the binding.
func applyAll(ctx context.Context, api *rest.RESTClient, namespace string, moves bool) (string, error) {
	documents := manifestsIn(namespace)
	var account, other metav1.PartialObjectMetadata
	if err := ensureNamespace(ctx, api, namespace); err != nil {
		return "", err
	}
	if err := apply(ctx, api, namespacesPath+"/"+namespace, "serviceaccounts", documents[0], &account); err != nil {
		return "", fmt.Errorf("%w; if the cluster protects namespace %s, choose another with --account-namespace",
			err, namespace)
	}
	if err := apply(ctx, api, rbacPath, "clusterroles", documents[1], &other); err != nil {
		return "", err
	}
	if !moves {
		// Create the binding early, so that the API server's authorizer knows it by the time the
		// token is first used.
		if err := bind(ctx, api, namespace); err != nil {
			return "", err
		}
	}
	return awaitToken(ctx, api, namespace, documents[3], account.UID)
}

// manifestsIn returns the documents of account.yaml for an account in the given namespace.
func manifestsIn(namespace string) []string {
	return strings.Split(strings.ReplaceAll(manifests, DefaultNamespace, strconv.Quote(namespace)), "---\n")
}

// bind gives the permissions to the account in a namespace, and takes them from any other.
func bind(ctx context.Context, api *rest.RESTClient, namespace string) error {
	var stored metav1.PartialObjectMetadata
	return apply(ctx, api, rbacPath, "clusterrolebindings", manifestsIn(namespace)[2], &stored)
}

func awaitToken(
	ctx context.Context, api *rest.RESTClient, namespace, manifest string, account types.UID,
) (token string, err error) {
	const (
		pollInterval = 100 * time.Millisecond
		timeout      = 30 * time.Second
	)
	// Apply the Secret again in each poll, because it may disappear. If it is left over from an
	// earlier service account with the same name, Kubernetes deletes it.
	err = wait.PollUntilContextTimeout(ctx, pollInterval, timeout, true, func(ctx context.Context) (bool, error) {
		var secret core.Secret
		err := apply(ctx, api, namespacesPath+"/"+namespace, "secrets", manifest, &secret)
		token = string(secret.Data[core.ServiceAccountTokenKey])
		return token != "" && secret.Annotations[core.ServiceAccountUIDKey] == string(account), err
	})
	if wait.Interrupted(err) {
		return "", fmt.Errorf("no token in Secret %s/%s: check kube-controller-manager: %w", namespace, Name, err)
	}
	return token, err
}

// ensureNamespace creates a namespace that is missing. It does not write to one that exists,
// because policies often forbid that.
func ensureNamespace(ctx context.Context, api *rest.RESTClient, name string) error {
	err := api.Get().AbsPath(namespacesPath, name).Do(ctx).Error()
	if apierrors.IsNotFound(err) {
		manifest := fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": %q}}`, name)
		err = api.Post().AbsPath(namespacesPath).SetHeader("Content-Type", "application/json").
			Body(manifest).Do(ctx).Error()
	}
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("find or create namespace %s: %w", name, err)
	}
	return nil
}

func apply(ctx context.Context, api *rest.RESTClient, prefix, resource, manifest string, stored any) error {
	result := api.Patch(types.ApplyPatchType).AbsPath(prefix, resource, Name).
		Param("fieldManager", "keysteward").Param("force", "true").Body([]byte(manifest)).Do(ctx)
	if err := decode(result, stored); err != nil {
		return fmt.Errorf("apply %s/%s: %w", resource, Name, err)
	}
	return nil
}

var errNotKubernetes = errors.New("the answer is not from a Kubernetes API server")

func decode(result rest.Result, into any) error {
	if err := result.Error(); err != nil {
		return err
	}
	if body, _ := result.Raw(); json.Unmarshal(body, into) != nil {
		return errNotKubernetes
	}
	return nil
}
