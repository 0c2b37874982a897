package devnet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerdictCountsMissedDuties(t *testing.T) {
	t.Parallel()
	const ours = ControlKeys
	epoch := func(slot uint64, control, own bool) []Duty {
		return []Duty{{Attestation, slot, 0, true}, {SyncMessage, slot, 1, control}, {Attestation, slot, ours, own}}
	}
	for name, tc := range map[string]struct {
		epochs [][]Duty
		want   string
	}{
		"all done":            {[][]Duty{epoch(10, true, true)}, ""},
		"missed":              {[][]Duty{epoch(10, true, true), epoch(19, true, false)}, "pod: missed 1 duties"},
		"missed off duty":     {[][]Duty{epoch(9, true, false), epoch(10, true, true), epoch(20, true, false)}, ""},
		"missed with control": {[][]Duty{epoch(10, true, true), epoch(12, false, false), epoch(14, true, true)}, ""},
		"missed after it": {
			[][]Duty{epoch(10, false, true), epoch(12, true, false), epoch(14, true, true)},
			"pod: missed 1 duties",
		},
		"too few slots": {
			[][]Duty{epoch(10, true, true), epoch(12, false, true), epoch(13, true, true)},
			"only 1 of 3 slots",
		},
		"shift not judged": {
			[][]Duty{epoch(7, true, true), epoch(8, true, true), epoch(10, false, true)},
			"pod: no attestation",
		},
		"no epochs": {nil, "only 0 of 0 slots"},
		"missed a block": {
			[][]Duty{append(epoch(10, true, true), Duty{Block, 11, ours, false})},
			"Kind:blocks Slot:11",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var j Judge
			j.Expect(Shift{Name: "pod", Validators: []uint64{ours}, From: 10, To: 20})
			if err := j.Verdict(t.Output(), 0, tc.epochs); tc.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.want)
			}
		})
	}
}

func TestOptionsNeedTheClientBinaries(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for _, path := range []string{"all/beacon-chain", "all/validator", "all/prysmctl", "some/validator"} {
		require.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(path)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(root, path), []byte("#!/bin/sh\n"), 0o700))
	}
	read := func(variables ...string) (Options, error) {
		return ReadOptions(func(name string) string {
			if i := slices.Index(variables, strings.TrimPrefix(name, "DEVNET_")); i >= 0 {
				return variables[i+1]
			}
			return ""
		}, root)
	}
	o, err := read("CLIENTS", "all")
	require.NoError(t, err)
	require.Equal(t, mainnet, o.Preset)
	require.Equal(t, filepath.Join(root, "all", "prysmctl"), o.Prysm[prysmctl])
	_, err = read("CLIENTS", "some")
	require.ErrorContains(t, err, "cannot find Prysm's beacon-chain, prysmctl in "+filepath.Join(root, "some"))
	_, err = read("CLIENTS", "all", "PRESET", "gnosis")
	require.ErrorContains(t, err, "PRESET=gnosis")
	_, err = read("CLIENTS", "all", "SLOT", "2500ms")
	require.ErrorContains(t, err, "SLOT=2500ms")

	o, err = read("CLIENTS", "all", "GLOAS", "10", "HEZE", "11", "GETH", "own/geth")
	require.NoError(t, err)
	require.Equal(t, []uint64{10, 11}, []uint64{o.Gloas, o.Heze})
	require.Equal(t, filepath.Join(root, "own", "geth"), o.Geth)
	for want, variables := range map[string][]string{
		"GLOAS=9: expected an epoch from 10": {"GLOAS", "9"},
		"HEZE=12: expected an epoch from 13": {"GLOAS", "12", "HEZE", "12", "GETH", "geth"},
		"HEZE=12: set GLOAS":                 {"HEZE", "12", "GETH", "geth"},
		"HEZE=12: set GETH":                  {"GLOAS", "10", "HEZE", "12"},
	} {
		_, err = read(append(variables, "CLIENTS", "all")...)
		require.ErrorContains(t, err, want)
	}
}

func TestOnlyADevnetIsDeleted(t *testing.T) {
	t.Parallel()
	program, err := os.Executable() // never started
	require.NoError(t, err)
	options := Options{Dir: t.TempDir()}
	first := &Devnet{Options: options, Program: program}
	second := &Devnet{Options: options, Program: program}
	require.NoError(t, first.open(t.Context()))
	require.ErrorContains(t, second.open(t.Context()), "neither empty nor a devnet")
	require.NoError(t, os.WriteFile(first.Path(configFile), nil, 0o600))
	require.ErrorContains(t, second.open(t.Context()), "a devnet is running")
	require.NoError(t, first.Close())
	require.NoError(t, second.open(t.Context()))
	require.NoFileExists(t, first.Path(configFile))
	require.NoError(t, second.Close())
}
