package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// Names of the objects that all clouds of the benchmark share.
const (
	benchProject   = "bench"
	benchProvider  = "bench"
	benchCluster   = "kubernetes"
	benchReference = "reference"
	cloudsURL      = "/v2/projects/" + benchProject + "/logical-clouds"

	concurrentClouds   = 16 // concurrent requests that create clouds
	certificateTimeout = 3 * time.Minute
	fastPoll           = time.Millisecond      // interval when waiting for one cloud
	slowPoll           = 10 * time.Millisecond // for many clouds: polling slows the cluster down
)

var errAnswer = errors.New("unexpected response")

// post sends a POST request and fails unless the response has the wanted status.
func (c *localCluster) post(ctx context.Context, url string, body any, want int) error {
	code, err := c.call(ctx, http.MethodPost, url, body, nil)
	if err == nil && code != want {
		err = fmt.Errorf("%w: POST %s: status %d", errAnswer, url, code)
	}
	return err
}

// registerKubernetes creates the objects that all clouds of the benchmark share.
func (c *localCluster) registerKubernetes(ctx context.Context, leader leaderProcess, kubeconfig []byte) error {
	err := c.post(ctx, leader.API+"/v2/projects",
		wire.Project{Metadata: wire.ObjectMetadata{Name: benchProject}}, http.StatusCreated)
	if err != nil {
		return err
	}
	providers := leader.API + "/v2/cluster-providers"
	if err := c.post(ctx, providers, wire.ClusterProvider{Metadata: wire.ObjectMetadata{Name: benchProvider}},
		http.StatusCreated); err != nil {
		return err
	}
	return c.registerCluster(ctx, leader, benchCluster, kubeconfig)
}

func (c *localCluster) registerCluster(
	ctx context.Context, leader leaderProcess, name string, kubeconfig []byte,
) error {
	metadata, err := json.Marshal(wire.KubernetesCluster{Metadata: wire.ObjectMetadata{Name: name}})
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	err = errors.Join(w.WriteField("metadata", string(metadata)), w.WriteField("file", string(kubeconfig)), w.Close())
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost,
		leader.API+"/v2/cluster-providers/"+benchProvider+"/clusters", &form)
	if err != nil {
		return fmt.Errorf("request: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", w.FormDataContentType())
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("register: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		return fmt.Errorf("%w: register a Kubernetes cluster: status %d", errAnswer, resp.StatusCode)
	}
	return nil
}

// createClouds creates n clouds that are ready to be instantiated, each with its own namespace.
func (c *localCluster) createClouds(
	ctx context.Context, leader leaderProcess, prefix, cluster string, n int,
) ([]string, error) {
	names := make([]string, n)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentClouds)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", prefix, i)
		g.Go(func() error { return c.createCloud(ctx, leader, names[i], cluster) })
	}
	return names, g.Wait()
}

func (c *localCluster) createCloud(ctx context.Context, leader leaderProcess, name, cluster string) error {
	all := leader.API + cloudsURL
	err := c.post(ctx, all, wire.LogicalCloud{
		Metadata: wire.ObjectMetadata{Name: name},
		Spec: wire.LogicalCloudSpec{
			Namespace: name,
			Level:     "1",
			User:      wire.CloudUser{UserName: "user", Type: "certificate"},
		},
	}, http.StatusCreated)
	if err != nil {
		return err
	}
	err = c.post(ctx, all+"/"+name+"/cluster-references", wire.ClusterReference{
		Metadata: wire.ObjectMetadata{Name: benchReference},
		Spec:     wire.ClusterReferenceSpec{ClusterProvider: benchProvider, Cluster: cluster},
	}, http.StatusCreated)
	if err != nil {
		return err
	}
	return c.post(ctx, all+"/"+name+"/user-permissions", wire.UserPermission{
		Metadata: wire.ObjectMetadata{Name: "pods"},
		Spec: wire.UserPermissionSpec{
			Namespace: name,
			APIGroups: []string{""},
			Resources: []string{"pods"},
			Verbs:     []string{"get", "list"},
		},
	}, http.StatusCreated)
}

func (c *localCluster) instantiate(ctx context.Context, leader leaderProcess, name string) error {
	return c.post(ctx, leader.API+cloudsURL+"/"+name+"/instantiate", nil, http.StatusAccepted)
}

// await polls until the status of the cloud's only cluster satisfies reached. It uses stale reads,
// because linearizable reads would delay the cluster's writes.
func (c *localCluster) await(
	ctx context.Context,
	leader leaderProcess,
	name string,
	every time.Duration,
	reached func(wire.CloudClusterStatus) bool,
) error {
	ctx, cancel := context.WithTimeout(ctx, certificateTimeout)
	defer cancel()
	for {
		var status wire.LogicalCloudStatus
		code, err := c.call(ctx, http.MethodGet,
			leader.API+cloudsURL+"/"+name+"/status?consistency=stale", nil, &status)
		switch {
		case err != nil:
			return fmt.Errorf("cloud %s: %w", name, err)
		case code == http.StatusOK && len(status.Clusters) == 1 && reached(status.Clusters[0]):
			return nil
		}
		if sleep.For(ctx, every) != nil {
			return fmt.Errorf("cloud %s: %w: %+v", name, errTimeout, status.Clusters)
		}
	}
}

func isStored(s wire.CloudClusterStatus) bool {
	return s.Certificate.State == wire.CertificateStateIssued
}

func isReady(s wire.CloudClusterStatus) bool { return s.Ready }
