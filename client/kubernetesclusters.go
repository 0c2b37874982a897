package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// KubernetesClusters are the Kubernetes clusters of a provider.
type KubernetesClusters struct {
	objects Objects[wire.KubernetesCluster]
	spec    wire.KubernetesClusterSpec
}

// KubernetesClusters returns the Kubernetes clusters of a provider.
func (c *Client) KubernetesClusters(provider string) KubernetesClusters {
	return KubernetesClusters{objects: Objects[wire.KubernetesCluster]{
		c: c, what: "Kubernetes cluster", path: pathProviders + "/" + provider + "/clusters",
		name:   func(k wire.KubernetesCluster) string { return k.Metadata.Name },
		parent: []objectName{{"cluster provider", provider}},
	}}
}

// List returns all clusters, sorted by name.
func (k KubernetesClusters) List(ctx context.Context) ([]wire.KubernetesCluster, error) {
	return k.objects.List(ctx)
}

// Get returns a cluster, without its kubeconfig.
func (k KubernetesClusters) Get(ctx context.Context, name string) (wire.KubernetesCluster, error) {
	return k.objects.Get(ctx, name)
}

// Delete deletes a cluster and its kubeconfig from Keysteward.
func (k KubernetesClusters) Delete(ctx context.Context, name string) error {
	return k.objects.Delete(ctx, name)
}

// Register registers a cluster with the kubeconfig that the servers will use to reach it. All
// attempts carry the same idempotency key.
func (k KubernetesClusters) Register(
	ctx context.Context, metadata wire.ObjectMetadata, kubeconfig []byte,
) (wire.KubernetesCluster, error) {
	return k.upload(ctx, metadata, kubeconfig, "register ", call{
		method:         http.MethodPost,
		path:           k.objects.path,
		idempotencyKey: rand.Text(),
	})
}

// Replace replaces the kubeconfig and description of a cluster.
func (k KubernetesClusters) Replace(
	ctx context.Context, metadata wire.ObjectMetadata, kubeconfig []byte,
) (wire.KubernetesCluster, error) {
	return k.upload(ctx, metadata, kubeconfig, "change ", call{
		method: http.MethodPut,
		path:   k.objects.path + "/" + metadata.Name,
	})
}

// WithSpec returns a copy of k whose methods Register and Replace send this spec.
func (k KubernetesClusters) WithSpec(spec wire.KubernetesClusterSpec) KubernetesClusters {
	k.spec = spec
	return k
}

// checkTime is the longest time that a server spends on testing a cluster.
const checkTime = 20 * time.Second

// Check makes the leader test its connection to the cluster, its permissions there, and the
// cluster's certificate signer. An unusable cluster is reported in the result, not as an error.
func (k KubernetesClusters) Check(ctx context.Context, name string) (wire.ClusterCheck, error) {
	return k.check(ctx, name, "/check")
}

// MoveClouds is like Check. If the cluster is usable, and was rebuilt since its logical clouds were
// applied, MoveClouds also applies those clouds to the rebuilt cluster. A repeated call moves
// nothing.
func (k KubernetesClusters) MoveClouds(ctx context.Context, name string) (wire.ClusterCheck, error) {
	return k.check(ctx, name, "/move-clouds")
}

func (k KubernetesClusters) check(ctx context.Context, name, operation string) (wire.ClusterCheck, error) {
	o := k.objects
	if err := checkNames(append(o.parent, objectName{o.what, name})...); err != nil {
		return wire.ClusterCheck{}, err
	}
	result, err := doAs[wire.ClusterCheck](ctx, o.c, call{
		method: http.MethodPost,
		path:   o.path + "/" + name + operation,
		wait:   checkTime,
	})
	if err != nil {
		return result, fmt.Errorf("check %s %s: %w", o.what, name, err)
	}
	return result, nil
}

func (k KubernetesClusters) upload(
	ctx context.Context, metadata wire.ObjectMetadata, kubeconfig []byte, operation string, q call,
) (wire.KubernetesCluster, error) {
	var err error
	q.body, q.contentType, err = clusterForm(wire.ClusterDescription{Metadata: metadata, Spec: k.spec}, kubeconfig)
	if err != nil {
		return wire.KubernetesCluster{}, err
	}
	defer clear(q.body)
	return k.objects.requestOne(ctx, metadata.Name, operation, q)
}

// clusterForm returns a multipart body (RFC 7578). It contains a credential.
func clusterForm(cluster wire.ClusterDescription, kubeconfig []byte) (body []byte, contentType string, err error) {
	description, err := json.Marshal(cluster)
	if err != nil {
		return nil, "", fmt.Errorf("encode request: %w", err)
	}
	var b bytes.Buffer
	// The buffer gets its final size now, because growing it later would leave a copy of the
	// credential in memory.
	b.Grow(len(description) + len(kubeconfig) + 1024)
	form := multipart.NewWriter(&b)
	parts := []struct {
		disposition, contentType string
		content                  []byte
	}{
		{`form-data; name="metadata"`, mediaJSON, description},
		{`form-data; name="file"; filename="kubeconfig"`, "application/yaml", kubeconfig},
	}
	for _, part := range parts {
		w, err := form.CreatePart(textproto.MIMEHeader{
			"Content-Disposition": {part.disposition},
			"Content-Type":        {part.contentType},
		})
		if err != nil {
			return nil, "", fmt.Errorf("encode request: %w", err)
		}
		if _, err := w.Write(part.content); err != nil {
			return nil, "", fmt.Errorf("encode request: %w", err)
		}
	}
	if err := form.Close(); err != nil {
		return nil, "", fmt.Errorf("encode request: %w", err)
	}
	return b.Bytes(), form.FormDataContentType(), nil
}

// Labels returns the labels of a cluster. Keysteward only stores them.
func (k KubernetesClusters) Labels(cluster string) Objects[wire.ClusterLabel] {
	return objectsOfCluster(k, cluster, "cluster label", "labels", func(l wire.ClusterLabel) string {
		return l.ClusterLabel
	})
}

// KeyValues returns the key-values of a cluster. Keysteward only stores them.
func (k KubernetesClusters) KeyValues(cluster string) Editable[wire.KeyValues] {
	return Editable[wire.KeyValues]{
		objectsOfCluster(k, cluster, "key-values", "kv-pairs", func(kv wire.KeyValues) string {
			return kv.Metadata.Name
		}),
	}
}

func objectsOfCluster[T any](k KubernetesClusters, cluster, what, segment string, name func(T) string) Objects[T] {
	o := k.objects
	return Objects[T]{
		c: o.c, what: what, path: o.path + "/" + cluster + "/" + segment, name: name,
		parent: slices.Concat(o.parent, []objectName{{o.what, cluster}}),
	}
}
