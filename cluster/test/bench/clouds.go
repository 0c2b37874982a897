package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	certificatesclient "k8s.io/client-go/kubernetes/typed/certificates/v1"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
)

const (
	unitCertificates = "certificates/s"
	unitTimes        = "x"

	warmUps   = 3
	idlePause = 100 * time.Millisecond // lets Kubernetes finish its own work after a cloud is ready
	// kubeconfigReads stays below the server's rate limit for one caller and kubeconfig.
	kubeconfigReads = 250
)

// cloudBench compares certificates of logical clouds with certificates that a bare client-go
// program requests from the same Kubernetes cluster.
type cloudBench struct {
	*localCluster
	leader       leaderProcess
	requests     certificatesclient.CertificateSigningRequestInterface
	bareRequests int // CSRs created by the bare program so far
}

// measureClouds starts a Kubernetes control plane and measures how fast certificates are issued:
// first one at a time, alternating with the bare program, and then for o.clouds clouds
// concurrently.
func (c *localCluster) measureClouds(ctx context.Context, o options) (figures []figure, err error) {
	k, err := local.StartKubernetes(ctx, o.kubernetes, filepath.Join(c.Dir, "kubernetes"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, k.Close(ctx)) }()
	b := &cloudBench{localCluster: c}
	b.leader, err = c.leader(ctx)
	if err != nil {
		return nil, err
	}
	client, err := kubernetesClient(k.Kubeconfig)
	if err != nil {
		return nil, err
	}
	b.requests = client.CertificatesV1().CertificateSigningRequests()
	if err := c.registerKubernetes(ctx, b.leader, k.Kubeconfig); err != nil {
		return nil, err
	}
	for _, measure := range []func() ([]figure, error){
		func() ([]figure, error) { return b.inTurns(ctx, o.turns) },
		func() ([]figure, error) { return b.concurrent(ctx, o.clouds) },
		func() ([]figure, error) { return b.readKubeconfigs(ctx) },
	} {
		more, err := measure()
		if err != nil {
			return nil, err
		}
		figures = append(figures, more...)
	}
	return figures, nil
}

// inTurns alternates between one certificate of the cluster and one of the bare program.
func (b *cloudBench) inTurns(ctx context.Context, turns int) ([]figure, error) {
	names, err := b.createClouds(ctx, b.leader, "one", benchCluster, turns+warmUps)
	if err != nil {
		return nil, err
	}
	var (
		fromCall, fromResponse, bare []time.Duration
		bareTime                     time.Duration
	)
	for i, name := range names {
		call, response, err := b.cloudCertificate(ctx, name, bareTime/2)
		if err != nil {
			return nil, err
		}
		bareTime, err = b.bareCertificate(ctx)
		if err != nil {
			return nil, err
		}
		if i >= warmUps {
			fromCall = append(fromCall, call)
			fromResponse = append(fromResponse, response)
			bare = append(bare, bareTime)
		}
	}
	return []figure{
		latency("a cloud's certificate, from the call of instantiate until it is stored", fromCall),
		latency("a cloud's certificate, from the 202 of instantiate until it is stored", fromResponse),
		latency("the same by a bare client-go program, in turns", bare),
		{
			Name:  "one certificate: the cluster's time (from the 202), compared with the bare program's",
			Unit:  unitTimes,
			Value: quantile(fromResponse, 0.5) / quantile(bare, 0.5),
			Runs:  turns,
		},
	}, nil
}

// cloudCertificate instantiates a cloud and returns how long its certificate took, from the call
// and from its response. It polls only after delay, because polling slows the cluster down.
// It returns when all objects of the cloud are applied.
func (b *cloudBench) cloudCertificate(
	ctx context.Context, name string, delay time.Duration,
) (fromCall, fromResponse time.Duration, err error) {
	begin := time.Now()
	if err := b.instantiate(ctx, b.leader, name); err != nil {
		return 0, 0, err
	}
	answered := time.Now()
	time.Sleep(delay)
	if err := b.await(ctx, b.leader, name, fastPoll, isStored); err != nil {
		return 0, 0, err
	}
	fromCall = time.Since(begin)
	fromResponse = time.Since(answered)
	return fromCall, fromResponse, b.awaitIdle(ctx, name)
}

// awaitIdle waits until the clouds are ready and Kubernetes has had time to become idle.
func (b *cloudBench) awaitIdle(ctx context.Context, names ...string) error {
	for _, name := range names {
		if err := b.await(ctx, b.leader, name, slowPoll, isReady); err != nil {
			return err
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(idlePause):
	}
	return ctx.Err()
}

func (b *cloudBench) bareCertificate(ctx context.Context) (time.Duration, error) {
	b.bareRequests++
	return bareCertificate(ctx, b.requests, "bare-"+strconv.Itoa(b.bareRequests))
}

// concurrent instantiates clouds concurrently, and compares the rate of certificates with the rate
// of the bare program, which requests its certificates one after the other.
func (b *cloudBench) concurrent(ctx context.Context, clouds int) ([]figure, error) {
	names, err := b.createClouds(ctx, b.leader, "many", benchCluster, clouds)
	if err != nil {
		return nil, err
	}
	var bare []time.Duration
	begin := time.Now()
	for range clouds {
		took, err := b.bareCertificate(ctx)
		if err != nil {
			return nil, err
		}
		bare = append(bare, took)
	}
	direct := rate(fmt.Sprintf("the same %d by a bare client-go program, one after the other", clouds),
		unitCertificates, bare, time.Since(begin))
	together, err := b.instantiateAll(ctx, names)
	if err != nil {
		return nil, err
	}
	if err := b.awaitIdle(ctx, names...); err != nil {
		return nil, err
	}
	possible, err := b.kubernetesRate(ctx, clouds)
	if err != nil {
		return nil, err
	}
	return []figure{together, direct, possible, {
		Name:  fmt.Sprintf("%d certificates: the cluster's rate, compared with the bare program's", clouds),
		Unit:  unitTimes,
		Value: together.Value / direct.Value,
		Runs:  1,
	}, {
		Name:  fmt.Sprintf("%d certificates: the cluster's rate, compared with what Kubernetes can do here", clouds),
		Unit:  unitTimes,
		Value: together.Value / possible.Value,
		Runs:  1,
	}}, nil
}

// instantiateAll instantiates all clouds at once. Each cloud's time is measured from the first
// call.
func (b *cloudBench) instantiateAll(ctx context.Context, names []string) (figure, error) {
	var (
		calls  errgroup.Group
		stored []time.Duration
	)
	begin := time.Now()
	for _, name := range names {
		calls.Go(func() error { return b.instantiate(ctx, b.leader, name) })
	}
	if err := calls.Wait(); err != nil {
		return figure{}, err
	}
	for _, name := range names { // sequential polls leave more CPU time to the cluster
		if err := b.await(ctx, b.leader, name, slowPoll, isStored); err != nil {
			return figure{}, err
		}
		stored = append(stored, time.Since(begin))
	}
	return rate(fmt.Sprintf("%d clouds instantiated at once, until all certificates are stored", len(names)),
		unitCertificates, stored, time.Since(begin)), nil
}

// readKubeconfigs alternates reads of a stored kubeconfig with the smallest write: both commit
// one log entry.
func (b *cloudBench) readKubeconfigs(ctx context.Context) ([]figure, error) {
	kubeconfig := b.leader.API + cloudsURL + "/one-0/cluster-references/" + benchReference + "/kubeconfig"
	project := b.leader.API + "/v2/projects/" + benchProject
	var reads, writes []time.Duration
	for i := range kubeconfigReads {
		begin := time.Now()
		if code, err := b.call(ctx, http.MethodGet, kubeconfig, nil, nil); err != nil || code != http.StatusOK {
			return nil, errors.Join(err, fmt.Errorf("%w: kubeconfig: status %d", errAnswer, code))
		}
		reads = append(reads, time.Since(begin))
		begin = time.Now()
		code, err := b.call(ctx, http.MethodPut, project,
			wire.Project{Metadata: wire.ObjectMetadata{Name: benchProject, Description: strconv.Itoa(i)}}, nil)
		if err != nil || code != http.StatusOK {
			return nil, errors.Join(err, fmt.Errorf("%w: change a project: status %d", errAnswer, code))
		}
		writes = append(writes, time.Since(begin))
	}
	difference := func(q float64) float64 { return quantile(reads, q) - quantile(writes, q) }
	return []figure{
		latency("a stored kubeconfig from the leader, 1 client", reads),
		latency("the smallest write, a project's description, in turns", writes),
		{
			Name:  "a stored kubeconfig: what it takes longer than that write",
			Unit:  "ms",
			Value: difference(0.5),
			P50ms: difference(0.5),
			P99ms: difference(0.99),
			Runs:  kubeconfigReads,
		},
	}, nil
}
