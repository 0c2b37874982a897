package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/client/keystore"
)

// lodestarTimeout bounds one start of Lodestar.
const lodestarTimeout = time.Hour

var loadedLine = regexp.MustCompile(`: (\d+) local keystores`)

// measureLoading measures the time from a pod's request for free keys until Lodestar has decrypted
// them, with the default key derivation and with --kdf fast. The default takes minutes, so it runs
// once.
func measureLoading(ctx context.Context, b *bench) error {
	packages, err := buildTool(ctx, b.tool, "lodestar-cli")
	if err != nil {
		return err
	}
	lodestar := filepath.Join(packages, "node_modules", "@chainsafe", "lodestar", "lib", "index.js")
	return b.withCluster(ctx, func(c *localCluster) ([]figure, error) {
		if _, err := c.fillPool(ctx, b.loadedKeys); err != nil {
			return nil, err
		}
		fast, err := c.measureStarts(ctx, lodestar,
			keystoreLoad{b.loadedKeys, keystore.Lodestar, keystore.Fast}, b.rounds)
		if err != nil {
			return nil, err
		}
		standard, err := c.measureStarts(ctx, lodestar,
			keystoreLoad{b.loadedKeys, keystore.Lodestar, keystore.PBKDF2}, 1)
		if err != nil {
			return fast, err
		}
		speed := figure{
			Name:  fast[0].Name + ": speed",
			Unit:  "times the default",
			Value: standard[0].Value / fast[0].Value,
		}
		return append(append(standard, fast...), speed), nil
	})
}

// measureStarts starts one new pod in each round. The first figure is the time of both of its
// commands.
func (c *localCluster) measureStarts(
	ctx context.Context, lodestar string, load keystoreLoad, rounds int,
) ([]figure, error) {
	var whole, allocating []time.Duration
	for round := range rounds {
		pod := load.pod(round)
		_, allocated, err := c.keysteward(ctx, c.allocateArgs(load, pod)...)
		if err != nil {
			return nil, err
		}
		loaded, err := loadInLodestar(ctx, lodestar, filepath.Join(c.Dir, pod), load.keys)
		if err != nil {
			return nil, err
		}
		whole = append(whole, allocated+loaded)
		allocating = append(allocating, allocated)
		if err := c.releaseAll(ctx, pod); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprintf("request until Lodestar has loaded %d keys, %s", load.keys, load.kdf)
	return []figure{median(name, whole), median(name+": allocate alone", allocating)}, nil
}

// loadInLodestar starts Lodestar's validator client with the keystores in a folder, and kills it
// when it has decrypted them. Its beacon node never answers, so it signs nothing.
func loadInLodestar(ctx context.Context, lodestar, dir string, keys int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, lodestarTimeout)
	defer cancel()
	beacon, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("beacon node for Lodestar: %w", err)
	}
	defer beacon.Close()
	//nolint:gosec // our own tool
	cmd := exec.CommandContext(ctx, "node", lodestar, "validator", "--beaconNodes", "http://"+beacon.Addr().String(),
		"--keystoresDir", filepath.Join(dir, "keystores"),
		"--secretsDir", filepath.Join(dir, "secrets"), "--dataDir", dir+"-data")
	// The packages are installed without a compiler. NODE_BACKEND selects the JavaScript
	// implementation of a library that only peer discovery calls.
	cmd.Env = append(os.Environ(), "NODE_BACKEND=js")
	log, err := cmd.StdoutPipe()
	if err != nil {
		return 0, fmt.Errorf("log of Lodestar: %w", err)
	}
	cmd.Stderr = cmd.Stdout
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("start Lodestar, which needs Node.js: %w", err)
	}
	err = awaitLoaded(log, keys)
	took := time.Since(start)
	cancel()
	_ = cmd.Wait()
	return took, err
}

// awaitLoaded reads Lodestar's log up to the line that follows the decryption of the last keystore.
func awaitLoaded(log io.Reader, keys int) error {
	var seen strings.Builder
	for lines := bufio.NewScanner(log); lines.Scan(); {
		seen.WriteString(lines.Text() + "\n")
		count := loadedLine.FindStringSubmatch(lines.Text())
		if count == nil {
			continue
		}
		if count[1] == strconv.Itoa(keys) {
			return nil
		}
		break
	}
	return fmt.Errorf("the log of Lodestar does not say that it has loaded %d keystores:\n%s", keys, &seen)
}
