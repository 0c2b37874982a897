package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// contender is a load whose highest rate is compared.
type contender struct {
	name      string
	processes []int // besides this one
	load      func(list []duty, atOnce int) (figure, error)
}

// compareRates measures the highest rate of attestations beside those of the peers, and of signatures alone.
func (s *signingBench) compareRates(ctx context.Context, peer *postgresSigner, direct *signerConns, secrets []*validator.SecretKey) error {
	f, err := s.cluster.file()
	if err != nil {
		return err
	}
	var ours, postgres []int
	for _, n := range f.Nodes {
		ours = append(ours, n.PID)
	}
	for _, p := range s.proxies {
		ours = append(ours, p.process.Process.Pid)
	}
	for _, p := range peer.processes {
		postgres = append(postgres, p.Process.Pid)
	}
	through := func(conns *signerConns) func([]duty, int) (figure, error) {
		return func(list []duty, atOnce int) (figure, error) { return conns.attestAll(ctx, list, atOnce, s.duration) }
	}
	alone := func(sign func(secret *validator.SecretKey, root [32]byte)) func([]duty, int) (figure, error) {
		return func([]duty, int) (figure, error) { return signaturesAlone(secrets, s.duration, sign), nil }
	}
	hashed := validator.HashRoot([32]byte{})
	all := []contender{
		{"attestations", ours, through(&s.conns)},
		{"attestations with PostgreSQL", postgres, through(direct)},
		{"BLS signatures alone", nil, alone(func(secret *validator.SecretKey, root [32]byte) { secret.Sign(root) })},
		{"BLS signatures of one hashed message", nil, alone(func(secret *validator.SecretKey, _ [32]byte) { secret.SignHashed(hashed) })},
	}
	if s.dirk == "" {
		s.leftOut = append(s.leftOut, "the comparison with Dirk, because DIRK names no program")
	} else {
		dirk, err := startDirk(ctx, s.bench, secrets, s.votes.keys)
		if err != nil {
			return err
		}
		defer dirk.stop()
		calls := func(batch bool) func([]duty, int) (figure, error) {
			return func(list []duty, atOnce int) (figure, error) { return dirk.attestAll(list, atOnce, batch, s.duration) }
		}
		all = append(all, contender{"attestations with Dirk's batch call", dirk.processes(), calls(true)},
			contender{"attestations with Dirk's single calls", dirk.processes(), calls(false)})
	}
	for _, atOnce := range []int{signingWorkers, slotDuties} {
		if err := s.add(s.rates(ctx, all, atOnce)); err != nil {
			return err
		}
	}
	return nil
}

// rates measures the contenders in turns, so that other work on the machine affects all. The figures are the means of all rounds.
// The first contender is compared with each of the others.
func (s *signingBench) rates(ctx context.Context, all []contender, atOnce int) ([]figure, error) {
	const part = 6 // of the keys, in each round: they attest once per epoch
	rates := make([]figure, len(all))
	costs := make([]figure, len(all))
	for range s.rounds {
		list, err := s.votes.take(ctx, s.signingKeys/part)
		if err != nil {
			return nil, err
		}
		for i, c := range all {
			load := func() (figure, error) { return c.load(list, atOnce) }
			rate, cost, err := costOf(c.name+": processor time of each, with clients", c.processes, load)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
			rates[i] = figure{Name: c.name, Unit: rate.Unit, Value: rates[i].Value + rate.Value/float64(s.rounds), Runs: s.rounds}
			costs[i] = figure{Name: cost.Name, Unit: cost.Unit, Value: costs[i].Value + cost.Value/float64(s.rounds), Runs: s.rounds}
		}
	}
	figures := slices.Concat(rates, costs)
	for _, other := range rates[1:] {
		figures = append(figures, figure{Name: "ours as a multiple of " + other.Name, Unit: "times", Value: rates[0].Value / other.Value})
	}
	for i := range figures {
		figures[i].Name = fmt.Sprintf("%d requests at a time: %s", atOnce, figures[i].Name)
	}
	return figures, nil
}
