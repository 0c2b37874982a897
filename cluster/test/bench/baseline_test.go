package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func buildIn(folder string) *shortEpochs {
	return &shortEpochs{signingBench: &signingBench{bench: &bench{options: options{bin: folder, rounds: 4}}}}
}

func TestBaselineIsFairOnASlowingMachine(t *testing.T) {
	t.Parallel()
	lead := map[string]float64{"ours": 30}
	speed := 2000.0

	figures, err := builds{buildIn("ours"), buildIn("baseline")}.inTurns(func(s *shortEpochs) ([]figure, error) {
		speed -= 100
		return []figure{{Name: "rate", Value: speed + lead[s.bin]}, {Name: "elections", Value: 1}}, nil
	})

	require.NoError(t, err)
	values := map[string]float64{}
	for _, f := range figures {
		values[f.Name] = f.Value
	}
	require.InDeltaMapValues(t, map[string]float64{
		"rate, mean of the turns":                     1580,
		"rate, the baseline's mean":                   1550,
		"rate, standard error of the difference":      57.735, // of 130, -70, 130 and -70
		"elections, mean of the turns":                1,
		"elections, the baseline's mean":              1,
		"elections, standard error of the difference": 0,
	}, values, 0.001)
}

func TestBaselineNeedsSeveralRounds(t *testing.T) {
	t.Parallel()
	b := &bench{options: options{baseline: "released", rounds: 1}, dir: t.TempDir()}
	require.ErrorContains(t, measureOverload(t.Context(), b), "--rounds is 1")
}
