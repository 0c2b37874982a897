package devnet

import (
	"cmp"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Prysm's programs.
const (
	beaconChain     = "beacon-chain"
	validatorClient = "validator"
	prysmctl        = "prysmctl"
)

const (
	minimal = "minimal"
	mainnet = "mainnet"
)

var slotsPerEpoch = map[string]uint64{minimal: 8, mainnet: 32}

// Options are the variables of `make devnet`.
type Options struct {
	Dir    string            // absolute; an earlier devnet in it is deleted
	Prysm  map[string]string // paths by name
	Preset string
	Slot   time.Duration
	// Gloas is the epoch of that fork, or 0 if the chain stays at Fulu.
	Gloas uint64
	// BeaconFlags returns the flags that connect the nodes to the beacon node at this URL. If it is
	// nil, they connect directly.
	BeaconFlags func(beaconAPI string) []string
	// NodeFlags are further flags of all nodes.
	NodeFlags []string
	// SeedKeys, unless it is 0, is the number of keys of the cluster's mnemonic that make up the
	// genesis state, in place of the interop keys. Nothing signs for them until the caller starts a
	// pod.
	SeedKeys int
}

// ReadOptions reads the environment that the Makefile sets, and finds Prysm. Relative paths begin
// at root.
func ReadOptions(getenv func(string) string, root string) (Options, error) {
	absolute := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(root, path)
	}
	o := Options{Dir: absolute(cmp.Or(getenv("DEVNET_DIR"), ".devnet")), Preset: getenv("DEVNET_PRESET")}
	var err error
	slot := cmp.Or(getenv("DEVNET_SLOT"), "3s")
	o.Slot, err = time.ParseDuration(slot)
	if err != nil || o.Slot < 2*time.Second || o.Slot > time.Minute || o.Slot%time.Second != 0 {
		return o, fmt.Errorf("SLOT=%s: expected whole seconds from 2s to 60s", slot)
	}
	if o.Preset != "" && slotsPerEpoch[o.Preset] == 0 {
		return o, fmt.Errorf("PRESET=%s: expected %s or %s", o.Preset, minimal, mainnet)
	}
	if gloas := getenv("DEVNET_GLOAS"); gloas != "" {
		o.Gloas, err = strconv.ParseUint(gloas, 10, 16)
		if err != nil || o.Gloas <= ForkEpoch {
			return o, fmt.Errorf("GLOAS=%s: expected an epoch from %d to 65535, because Fulu begins in epoch %d",
				gloas, ForkEpoch+1, ForkEpoch)
		}
	}
	o.Prysm, err = findPrysm(absolute(getenv("DEVNET_CLIENTS")))
	if err != nil {
		return o, err
	}
	if o.Preset == "" {
		o.Preset, err = compiledPreset(o.Prysm)
	}
	return o, err
}

// findPrysm looks in the folder, or in PATH if folder is "". It never mixes programs from both,
// because their presets can differ.
func findPrysm(folder string) (map[string]string, error) {
	paths := map[string]string{}
	var missing []string
	for _, name := range []string{beaconChain, validatorClient, prysmctl} {
		path, err := exec.LookPath(filepath.Join(folder, name))
		if err != nil {
			missing = append(missing, name)
		}
		paths[name] = path
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("cannot find Prysm's %s in %s: "+
			"set CLIENTS to a folder with the executables %s, %s and %s (docs/start/devnet.md)",
			strings.Join(missing, ", "), cmp.Or(folder, "PATH"), beaconChain, validatorClient, prysmctl)
	}
	return paths, nil
}

// compiledPreset reads the build tags. Programs that record none, such as scripts, count as
// mainnet.
func compiledPreset(paths map[string]string) (string, error) {
	count := 0
	for _, path := range paths {
		info, err := buildinfo.ReadFile(path)
		if err != nil {
			continue
		}
		for _, setting := range info.Settings {
			if setting.Key == "-tags" && slices.Contains(strings.Split(setting.Value, ","), minimal) {
				count++
			}
		}
	}
	switch count {
	case 0:
		return mainnet, nil
	case len(paths):
		return minimal, nil
	}
	return "", errors.New("only some of Prysm's programs have the build tag minimal: use programs of one preset")
}
