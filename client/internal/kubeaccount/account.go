// Package kubeaccount creates the service account that Keysteward uses in a Kubernetes cluster. It runs on the
// administrator's machine, so that the administrator's credential never leaves that machine.
package kubeaccount

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/client/kubefile"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// Name is the name of the service account in kube-system, and of its Secret, ClusterRole and ClusterRoleBinding.
const Name = "keysteward-registered"

//go:embed account.yaml
var manifests string

// Create applies the account's manifests and returns the cluster's connection settings, with the account's token as the
// credential. The argument admin is an administrator's flattened kubeconfig, which may run an exec plugin. A repeated call
// returns the same token.
func Create(ctx context.Context, admin []byte) (kubeconfig.Cluster, error) {
	api, err := connect(admin)
	if err != nil {
		return kubeconfig.Cluster{}, fmt.Errorf("use the administrator's kubeconfig: %w", err)
	}
	defer utilnet.CloseIdleConnectionsFor(api.Client.Transport)
	token, err := applyAll(ctx, api)
	if err != nil {
		return kubeconfig.Cluster{}, fmt.Errorf("create the account, which needs a cluster administrator's kubeconfig: %w", err)
	}
	return WithToken(admin, token)
}

// WithToken returns the connection settings from a flattened kubeconfig, with the user's credential replaced by token.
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

// applyAll applies the manifests, waits until Kubernetes has put the token into the Secret, and returns the token.
func applyAll(ctx context.Context, api *rest.RESTClient) (string, error) {
	const (
		system = "/api/v1/namespaces/kube-system"
		rbac   = "/apis/rbac.authorization.k8s.io/v1"
	)
	const (
		pause   = 100 * time.Millisecond
		timeout = 30 * time.Second
	)
	documents := strings.Split(manifests, "---\n")
	var account, other metav1.PartialObjectMetadata
	if err := apply(ctx, api, system, "serviceaccounts", documents[0], &account); err != nil {
		return "", err
	}
	if err := apply(ctx, api, rbac, "clusterroles", documents[1], &other); err != nil {
		return "", err
	}
	if err := apply(ctx, api, rbac, "clusterrolebindings", documents[2], &other); err != nil {
		return "", err
	}
	var token string
	// Apply the Secret again in each poll, because it may disappear. If it is left over from an earlier service account with
	// the same name, Kubernetes deletes it.
	err := wait.PollUntilContextTimeout(ctx, pause, timeout, true, func(ctx context.Context) (bool, error) {
		var secret core.Secret
		err := apply(ctx, api, system, "secrets", documents[3], &secret)
		token = string(secret.Data[core.ServiceAccountTokenKey])
		return token != "" && secret.Annotations[core.ServiceAccountUIDKey] == string(account.UID), err
	})
	if wait.Interrupted(err) {
		return "", fmt.Errorf("no token in Secret kube-system/%s: check kube-controller-manager: %w", Name, err)
	}
	return token, err
}

func apply(ctx context.Context, api *rest.RESTClient, prefix, resource, manifest string, stored any) error {
	result := api.Patch(types.ApplyPatchType).AbsPath(prefix, resource, Name).
		Param("fieldManager", "keysteward").Param("force", "true").Body([]byte(manifest)).Do(ctx)
	if err := result.Error(); err != nil {
		return fmt.Errorf("apply %s/%s: %w", resource, Name, err)
	}
	if body, _ := result.Raw(); json.Unmarshal(body, stored) != nil {
		return fmt.Errorf("apply %s/%s: the answer is not from a Kubernetes API server", resource, Name)
	}
	return nil
}
