package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/test/browser"
)

const (
	pageKeysPerPod = 50
	pageRuns       = 30
)

var pageViews = []string{"/ui/overview", "/assignments", "/ui/deposits", "/ui/clouds", "/ui/cluster", "/ui/activity"}

// pageBench measures the web page of the leader.
type pageBench struct {
	*localCluster

	api     *client.Client
	node    leaderProcess
	changes int
}

func measurePage(ctx context.Context, b *bench) error {
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "page"))
	if err != nil {
		return err
	}
	defer c.Stop()
	p := &pageBench{localCluster: c}
	p.api, err = c.apiClient(ctx)
	if err != nil {
		return err
	}
	defer p.api.Close()
	pubkey, err := p.fill(ctx, b.pageKeys)
	if err != nil {
		return err
	}
	p.node, err = c.leader(ctx)
	if err != nil {
		return err
	}
	if p.awaitIdle(ctx) != nil {
		logProgress("  the leader is busy without pages: the cost of open pages will be inexact")
	}
	searches := []string{
		"/assignments?q=validator-1", "/assignments?q=" + pubkey[:12],
		"/assignments?q=1204711", "/assignments?by=key&q=validator", "/ui/activity?q=nothing",
	}
	for _, path := range slices.Concat(pageViews, searches) {
		if err := b.add(p.timeView(ctx, path)); err != nil {
			return err
		}
	}
	if err := b.add(p.inBrowser(ctx)); err != nil {
		return err
	}
	return b.add(p.costOfOpenPages(ctx))
}

// fill assigns keys to pods, and leaves one key free. Only the keys of one pod are deposited. The
// others are imported, because importing is faster. It returns an assigned key.
func (p *pageBench) fill(ctx context.Context, keys int) (pubkey string, err error) {
	deposited := client.AllocateOptions{
		Namespace: "team-0", Pod: "deposited", PodUID: "deposited-uid", Keys: pageKeysPerPod,
	}
	if _, err := p.api.AllocateToSigner(ctx, deposited, nil); err != nil {
		return "", err
	}
	pods := max(1, keys/pageKeysPerPod-1)
	secrets, err := makeSecrets(pods*pageKeysPerPod + 1)
	if err != nil {
		return "", err
	}
	if err := importFree(ctx, p.api, secrets); err != nil {
		return "", err
	}
	for i := range pods {
		a, err := p.assign(ctx, fmt.Sprint("team-", i%20), fmt.Sprint("validator-", i), pageKeysPerPod)
		if err != nil {
			return "", err
		}
		pubkey = a.Keys[0]
	}
	return pubkey, nil
}

// awaitIdle waits for the end of the leader's work on new keys, which would distort the figures.
func (p *pageBench) awaitIdle(ctx context.Context) error {
	return poll(ctx, time.Minute, func() bool {
		before := processorTimeOf(p.node.PID)
		time.Sleep(3 * time.Second)
		return processorTimeOf(p.node.PID)-before < 200*time.Millisecond
	})
}

func (p *pageBench) assign(ctx context.Context, namespace, pod string, keys int64) (*wire.Allocation, error) {
	a, _, err := p.api.Allocate(ctx, wire.AllocationRequest{
		Namespace: namespace, Pod: pod, PodUID: pod + "-uid", Keys: keys, RemoteSigner: true,
	}, time.Second)
	if err == nil && a == nil {
		err = errors.New("the pool has too few keys")
	}
	return a, err
}

// toggleAllocation assigns the free key to the pod bench/change-N, or releases it again.
func (p *pageBench) toggleAllocation(ctx context.Context) error {
	pod := fmt.Sprint("change-", p.changes/2)
	p.changes++
	if p.changes%2 == 1 {
		_, err := p.assign(ctx, "bench", pod, 1)
		return err
	}
	status, err := p.api.Allocation(ctx, "bench", pod)
	if err != nil {
		return err
	}
	return p.api.Release(ctx, client.ReleaseOptions{Namespace: "bench", Pod: pod, Fence: status.Allocation.Fence})
}

// timeView measures the time until the last byte of a view has arrived. It changes the state before
// each request.
func (p *pageBench) timeView(ctx context.Context, path string) ([]figure, error) {
	tab, err := p.newPage(ctx)
	if err != nil {
		return nil, err
	}
	runs := make([]time.Duration, pageRuns)
	for i := range runs {
		if err := p.toggleAllocation(ctx); err != nil {
			return nil, err
		}
		begin := time.Now()
		if err := tab.load(ctx, path, false); err != nil {
			return nil, err
		}
		runs[i] = time.Since(begin)
	}
	return []figure{latency("page "+path, runs)}, nil
}

// inBrowser measures the size of the first view, and the time from an allocation or a release until
// Chromium shows the change.
func (p *pageBench) inBrowser(ctx context.Context) ([]figure, error) {
	tab, stop, err := browser.Start(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()
	if err := errors.Join(chromedp.Do(tab, chromedp.Navigate(p.node.API)), browser.SignIn(tab, p.token)); err != nil {
		return nil, err
	}
	sizes, err := browser.Evaluate[[]float64](tab, `["encodedBodySize", "decodedBodySize"].map(size =>
		performance.getEntries().reduce((sum, e) => sum + (e[size] ?? 0), 0) / 1000)`)
	err = errors.Join(err, chromedp.Do(tab, chromedp.Navigate(p.node.API+"/assignments")))
	if err != nil {
		return nil, err
	}
	runs := make([]time.Duration, pageRuns)
	for i := range runs {
		time.Sleep(refreshPause + refreshPause/10)
		visible := fmt.Sprintf(`new Promise(done => { const look = () =>
			Boolean(document.getElementById("ns-bench")) === %t ? done(true) : requestAnimationFrame(look); look() })`,
			p.changes%2 == 0)
		begin := time.Now()
		if err := p.toggleAllocation(ctx); err != nil {
			return nil, err
		}
		if _, err := browser.Evaluate[bool](tab, visible); err != nil {
			return nil, err
		}
		runs[i] = time.Since(begin)
	}
	return []figure{
		{Name: "first view with styles and scripts", Unit: "kB", Value: sizes[0]},
		{Name: "the same, uncompressed", Unit: "kB", Value: sizes[1]},
		latency("from a request to its row in Chromium", runs),
	}, nil
}
