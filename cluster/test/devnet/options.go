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
	// Heze is the epoch of that fork, or 0 if it never comes.
	Heze uint64
	// Geth is the path of the user's geth. If it is empty, Start builds the project's version.
	Geth string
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
	o.Geth = absolute(getenv("DEVNET_GETH"))
	if err := o.readForks(getenv("DEVNET_GLOAS"), getenv("DEVNET_HEZE")); err != nil {
		return o, err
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

func (o *Options) readForks(gloas, heze string) (err error) {
	o.Gloas, err = readFork("GLOAS", gloas, "Fulu", ForkEpoch)
	switch {
	case err != nil || heze == "":
		return err
	case gloas == "":
		return fmt.Errorf("HEZE=%s: set GLOAS to an earlier epoch too", heze)
	case o.Geth == "":
		return fmt.Errorf("HEZE=%s: set GETH too, because the project's geth has an earlier draft of that fork", heze)
	}
	o.Heze, err = readFork("HEZE", heze, "Gloas", o.Gloas)
	return err
}

// readFork returns 0 for an empty value.
func readFork(variable, value, previous string, previousEpoch uint64) (uint64, error) {
	if value == "" {
		return 0, nil
	}
	epoch, err := strconv.ParseUint(value, 10, 16)
	if err != nil || epoch <= previousEpoch {
		return 0, fmt.Errorf("%s=%s: expected an epoch from %d to 65535, because %s begins in epoch %d",
			variable, value, previousEpoch+1, previous, previousEpoch)
	}
	return epoch, nil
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
