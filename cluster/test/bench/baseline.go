package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"
)

const (
	// soloTime is how long a load lasts without a baseline.
	soloTime = time.Minute
	// turnTime is how long a load lasts with a baseline, where the two builds take turns. The speed
	// of a virtual machine can halve within a minute, so only short turns give both builds the same
	// conditions.
	turnTime = 10 * time.Second
	// minRounds is the smallest number of rounds for which a standard error can be computed.
	minRounds = 2
)

// builds has the cluster of --bin, followed by the cluster of --baseline if that flag is set.
type builds []*shortEpochs

func withBuilds(ctx context.Context, b *bench, name string, measure func(builds) error) error {
	if b.baseline == "" {
		return withShortEpochs(ctx, b, name, soloTime, func(ours *shortEpochs) error { return measure(builds{ours}) })
	}
	if b.rounds < minRounds {
		return fmt.Errorf("--rounds is %d: a comparison with --baseline needs at least %d", b.rounds, minRounds)
	}
	other := &bench{options: b.options, dir: filepath.Join(b.dir, name+"-baseline")}
	other.bin = b.baseline
	defer func() { b.hadProblems = b.hadProblems || other.hadProblems }()
	if err := os.Mkdir(other.dir, 0o700); err != nil {
		return fmt.Errorf("create the baseline's folder: %w", err)
	}
	return withShortEpochs(ctx, other, name, turnTime, func(baseline *shortEpochs) error {
		return withShortEpochs(ctx, b, name, turnTime, func(ours *shortEpochs) error {
			return measure(builds{ours, baseline})
		})
	})
}

// inTurns measures a single build once. It measures two builds once in each round, and alternates
// which build goes first.
func (all builds) inTurns(measure func(*shortEpochs) ([]figure, error)) ([]figure, error) {
	if len(all) == 1 {
		return measure(all[0])
	}
	var turns [2][][]figure
	for round := range all[0].rounds {
		for place := range all {
			build := (round + place) % len(all)
			figures, err := measure(all[build])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", all[build].bin, err)
			}
			for _, f := range figures {
				logProgress(fmt.Sprintf("  round %d of %s: %s: %s %s",
					round+1, all[build].bin, f.Name, formatRounded(f.Value), f.Unit))
			}
			turns[build] = append(turns[build], figures)
		}
	}
	return compareTurns(turns[0], turns[1]), nil
}

// compareTurns returns the means of each figure for both builds, and the standard error of their
// difference. That error comes from the differences within the rounds, so a drift that both builds
// share does not raise it.
func compareTurns(ours, baseline [][]figure) (compared []figure) {
	rounds := float64(len(ours))
	for i, f := range ours[0] {
		ourMean := meanOfTurns(ours, i)
		baselineMean := meanOfTurns(baseline, i)
		var squares float64
		for round := range ours {
			deviation := ours[round][i].Value - baseline[round][i].Value - (ourMean - baselineMean)
			squares += deviation * deviation
		}
		standardError := math.Sqrt(squares / (rounds - 1) / rounds)
		compared = append(compared,
			figure{Name: f.Name + ", mean of the turns", Unit: f.Unit, Value: ourMean, Runs: len(ours)},
			figure{Name: f.Name + ", the baseline's mean", Unit: f.Unit, Value: baselineMean, Runs: len(ours)},
			figure{
				Name:  f.Name + ", standard error of the difference",
				Unit:  f.Unit,
				Value: standardError,
				Runs:  len(ours),
			},
		)
	}
	return compared
}

func meanOfTurns(turns [][]figure, index int) float64 {
	var sum float64
	for _, figures := range turns {
		sum += figures[index].Value
	}
	return sum / float64(len(turns))
}
