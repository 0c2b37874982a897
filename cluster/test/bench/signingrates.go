package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

// signatureItself names the load that does only the work which no attestation can avoid.
const signatureItself = "BLS signatures of one hashed message"

// comparedLoad is a load whose highest rate is compared.
type comparedLoad struct {
	name string
	// servers are the processes of the signer, and clients are the other processes of the load,
	// apart from the benchmark's own.
	servers, clients []int
	// load returns when the list is used up or the time limit is reached.
	load func(list []duty, concurrency int, limit time.Duration) (figure, error)
}

// compareRates measures the highest rate of attestations, and compares it with the rates of other
// signers, and with the rate of computing bare signatures.
func (s *shortEpochs) compareRates(ctx context.Context) error {
	peer, err := startPostgresSigner(ctx, s.bench, s.signingKeys)
	if err != nil {
		return err
	}
	defer peer.stop()
	direct := &signerConns{fixedAddress: peer.address}
	nodes, proxies, err := s.processIDs()
	if err != nil {
		return err
	}
	var postgres []int
	for _, p := range peer.processes {
		postgres = append(postgres, p.Process.Pid)
	}
	through := func(conns *signerConns) func([]duty, int, time.Duration) (figure, error) {
		return func(list []duty, concurrency int, limit time.Duration) (figure, error) {
			return conns.attestAll(ctx, list, concurrency, limit)
		}
	}
	alone := func(
		sign func(secret *validator.SecretKey, root [32]byte),
	) func([]duty, int, time.Duration) (figure, error) {
		return func(_ []duty, _ int, limit time.Duration) (figure, error) {
			return signaturesAlone(s.secrets, limit, sign), nil
		}
	}
	hashed := validator.HashRoot([32]byte{})
	all := []comparedLoad{
		{"attestations", nodes, proxies, through(&s.conns)},
		{"attestations with PostgreSQL", postgres, nil, through(direct)},
		{"BLS signatures alone", nil, nil, alone(func(secret *validator.SecretKey, root [32]byte) {
			secret.Sign(root)
		})},
		{signatureItself, nil, nil, alone(func(secret *validator.SecretKey, _ [32]byte) { secret.SignHashed(hashed) })},
	}
	if s.dirk == "" {
		s.leftOut = append(s.leftOut, "the comparison with Dirk, because DIRK names no program")
	} else {
		dirk, err := startDirk(ctx, s.bench, s.secrets, s.votes.keys)
		if err != nil {
			return err
		}
		defer dirk.stop()
		calls := func(batch bool) func([]duty, int, time.Duration) (figure, error) {
			return func(list []duty, concurrency int, limit time.Duration) (figure, error) {
				return dirk.attestAll(list, concurrency, batch, limit)
			}
		}
		server := []int{dirk.server.Process.Pid}
		client := []int{dirk.client.Process.Pid}
		all = append(all, comparedLoad{"attestations with Dirk's batch call", server, client, calls(true)},
			comparedLoad{"attestations with Dirk's single calls", server, client, calls(false)})
	}
	for _, concurrency := range []int{signingWorkers, slotDuties} {
		if err := s.add(s.rates(ctx, all, concurrency)); err != nil {
			return err
		}
	}
	return nil
}

func (s *signingBench) processIDs() (nodes, proxies []int, err error) {
	f, err := s.cluster.ReadFile()
	if err != nil {
		return nil, nil, err
	}
	for _, n := range f.Nodes {
		nodes = append(nodes, n.PID)
	}
	for _, p := range s.proxies {
		proxies = append(proxies, p.process.Process.Pid)
	}
	return nodes, proxies, nil
}

// rates measures the loads in turns, so that other work on the machine affects all. The figures are
// the means of all rounds. The first load is compared with each of the others.
func (s *shortEpochs) rates(ctx context.Context, all []comparedLoad, concurrency int) ([]figure, error) {
	rates := make([]figure, len(all))
	costs := make([]figure, len(all))
	serverCosts := make([]float64, len(all))
	logProgress(fmt.Sprintf("  %d requests at a time", concurrency))
	for round := range s.rounds {
		for i, c := range all {
			load := func() (figure, error) { return s.steadyRate(ctx, c, concurrency) }
			before := processorTimeOf(c.servers...)
			rate, cost, err := costOf(c.name+": processor time of each, with clients",
				slices.Concat(c.servers, c.clients), load)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
			logProgress(fmt.Sprintf("    round %d, %s: %.0f per second", round+1, c.name, rate.Value))
			used := processorTimeOf(c.servers...) - before
			serverCosts[i] += 1000 * used.Seconds() / float64(max(1, rate.Runs)*s.rounds)
			rates[i] = figure{
				Name:  c.name,
				Unit:  rate.Unit,
				Value: rates[i].Value + rate.Value/float64(s.rounds),
				Runs:  s.rounds,
			}
			costs[i] = figure{
				Name:  cost.Name,
				Unit:  cost.Unit,
				Value: costs[i].Value + cost.Value/float64(s.rounds),
				Runs:  s.rounds,
			}
		}
	}
	figures := slices.Concat(rates, costs)
	for i, c := range all {
		if len(c.servers) > 0 {
			figures = append(figures, figure{
				Name:  c.name + ": processor time of each, servers alone",
				Unit:  "ms",
				Value: serverCosts[i],
			})
		}
	}
	for _, other := range rates[1:] {
		figures = append(figures, figure{
			Name:  "ours as a multiple of " + other.Name,
			Unit:  "times",
			Value: rates[0].Value / other.Value,
		})
	}
	itself := slices.IndexFunc(all, func(c comparedLoad) bool { return c.name == signatureItself })
	figures = append(figures, partsOfCost(costs[itself].Value, serverCosts[0], costs[0].Value)...)
	for i := range figures {
		figures[i].Name = fmt.Sprintf("%d requests at a time: %s", concurrency, figures[i].Name)
	}
	return figures, nil
}

// partsOfCost breaks down the processor time of an attestation. The arguments are milliseconds, and
// are cumulative: nodes includes signature, and total includes nodes.
func partsOfCost(signature, nodes, total float64) []figure {
	return []figure{
		{Name: "processor time of the signature itself", Unit: "ms", Value: signature},
		{Name: "processor time of all else in the three nodes", Unit: "ms", Value: nodes - signature},
		{Name: "processor time of proxy and client", Unit: "ms", Value: total - nodes},
	}
}

// steadyRate lets all keys attest again and again, for the whole duration of a load. A wait for the
// next epoch does not count.
func (s *shortEpochs) steadyRate(ctx context.Context, c comparedLoad, concurrency int) (figure, error) {
	total := figure{Unit: "per second"}
	var took time.Duration
	for took < s.loadTime*99/100 {
		nextEpoch := time.Now().Add(shortEpoch)
		part, err := c.load(s.next(s.signingKeys), concurrency, s.loadTime-took)
		if err != nil {
			return total, err
		}
		if part.Runs == 0 {
			return total, errSignature
		}
		total.Runs += part.Runs
		took += time.Duration(float64(part.Runs) / part.Value * float64(time.Second))
		if err := sleep.For(ctx, time.Until(nextEpoch)); err != nil {
			return total, err
		}
	}
	total.Value = float64(total.Runs) / took.Seconds()
	return total, nil
}
