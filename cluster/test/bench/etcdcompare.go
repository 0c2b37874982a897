package main

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/format"
)

// etcdComparison alternates loads between Keysteward and etcd, so that other work on the machine
// affects both.
type etcdComparison struct {
	etcd     *etcdCluster
	nodes    *nodeCluster
	local    *localCluster
	duration time.Duration
}

// comparisonKeys is large enough to give each client at least one key.
const comparisonKeys = 300

var comparisonClients = []int{1, 16, 64, 256}

// compareWithEtcd measures writes, reads and failover.
func compareWithEtcd(ctx context.Context, b *bench) error {
	etcd, err := startEtcd(ctx, filepath.Join(b.dir, "etcd"), b.tool)
	if err != nil {
		return err
	}
	defer etcd.stop()
	inProcess, err := startNodeCluster(ctx, filepath.Join(b.dir, "inside"), b.heartbeat)
	if err != nil {
		return err
	}
	defer inProcess.stop()
	leader, err := inProcess.leader(ctx)
	if err != nil {
		return err
	}
	create := nodeRequest{Op: "create-keys", Servers: inProcess.servers, Keys: comparisonKeys}
	if _, err := leader.call(create); err != nil {
		return err
	}
	return b.withPool(ctx, func(c *localCluster) ([]figure, error) {
		e := &etcdComparison{etcd: etcd, nodes: inProcess, local: c, duration: b.duration}
		figures, err := e.loads(ctx, b.rounds)
		if err != nil {
			return figures, err
		}
		steps, err := c.writeSteps(ctx, b.duration)
		if err != nil {
			return figures, err
		}
		failovers, err := e.failovers(ctx, b.failovers)
		return slices.Concat(figures, steps, failovers), err
	})
}

// loadFunc runs one load against one of the clusters.
type loadFunc func(ctx context.Context, clients int) (figure, error)

func (e *etcdComparison) loads(ctx context.Context, rounds int) ([]figure, error) {
	allocations := e.leaderAPI(ctx) + "/v1/allocations"
	request := allocationRequest(readPod, 1)
	if _, err := e.local.call(ctx, "POST", allocations, request, nil); err != nil {
		return nil, err
	}
	kinds := [][]loadFunc{
		{
			func(ctx context.Context, n int) (figure, error) { return e.etcd.puts(ctx, n, e.duration) },
			e.inProcess("allocate, release in process", loadWrites),
			e.overHTTP("allocate, release over HTTP", loadWrites),
		},
		{
			func(ctx context.Context, n int) (figure, error) { return e.etcd.reads(ctx, n, e.duration, true) },
			e.inProcess("linearizable read in process", loadLinearizable),
			e.overHTTP("linearizable read over HTTP", loadLinearizable),
		},
		{
			func(ctx context.Context, n int) (figure, error) { return e.etcd.reads(ctx, n, e.duration, false) },
			e.inProcess("stale read in process", loadStale),
			e.overHTTP("stale read over HTTP", loadStale),
		},
	}
	var all []figure
	for _, loads := range kinds {
		for _, clients := range comparisonClients {
			logProgress("  " + format.Plural(clients, "client"))
			figures, err := inTurns(ctx, loads, clients, rounds)
			all = append(all, figures...)
			if err != nil {
				return all, err
			}
		}
	}
	return all, nil
}

// inTurns alternates between the loads, rounds times each. A figure is the median of its
// runs; OfEtcd is relative to the first load, which is etcd's.
func inTurns(ctx context.Context, loads []loadFunc, clients, rounds int) ([]figure, error) {
	runs := make([][]figure, len(loads))
	for range rounds {
		for i, load := range loads {
			f, err := retryLoad(ctx, load, clients)
			if err != nil {
				return nil, err
			}
			runs[i] = append(runs[i], f)
		}
	}
	figures := make([]figure, len(loads))
	for i, r := range runs {
		slices.SortFunc(r, func(a, b figure) int { return int(a.Value - b.Value) })
		figures[i] = r[len(r)/2]
		figures[i].OfEtcd = figures[i].Value / figures[0].Value
	}
	return figures, nil
}

// retryLoad repeats a load that failed, usually because a busy machine caused a leader
// election, which is not what is measured.
func retryLoad(ctx context.Context, load loadFunc, clients int) (figure, error) {
	const attempts = 3
	for i := 1; ; i++ {
		f, err := load(ctx, clients)
		if err == nil || i == attempts || ctx.Err() != nil {
			return f, err
		}
		logProgress("  retrying: " + err.Error())
		if err := poll(ctx, time.Second, func() bool { return false }); err != nil && ctx.Err() != nil {
			return f, err
		}
	}
}

func (e *etcdComparison) inProcess(name, kind string) loadFunc {
	return func(ctx context.Context, n int) (figure, error) { return e.nodes.load(ctx, name, kind, n, e.duration) }
}

func (e *etcdComparison) overHTTP(name, kind string) loadFunc {
	return func(ctx context.Context, n int) (figure, error) { return e.local.load(ctx, name, kind, n, e.duration) }
}

func (e *etcdComparison) leaderAPI(ctx context.Context) string {
	leader, err := e.local.leader(ctx)
	if err != nil {
		return ""
	}
	return leader.API
}

// failovers alternately kills the leaders of both clusters.
func (e *etcdComparison) failovers(ctx context.Context, runs int) ([]figure, error) {
	var ofEtcd, ofKeysteward []time.Duration
	for range runs {
		d, err := e.etcd.failover(ctx)
		if err != nil {
			return nil, err
		}
		ofEtcd = append(ofEtcd, d)
		more, err := e.local.failovers(ctx, 1)
		if err != nil {
			return nil, err
		}
		ofKeysteward = append(ofKeysteward, more...)
	}
	return []figure{
		median("etcd: kill -9 of the leader to the next put, median", ofEtcd),
		extreme("etcd: kill -9 of the leader to the next put, slowest", ofEtcd, 1),
		median("kill -9 of the leader to the next allocation, median", ofKeysteward),
		extreme("kill -9 of the leader to the next allocation, slowest", ofKeysteward, 1),
	}, nil
}
