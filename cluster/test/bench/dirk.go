package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// dirkSigner is one instance of Dirk (Attestant's remote signer) without replicas, with TLS and its
// default storage, which syncs each write. Its gRPC client is a program of its own
// (scripts/tools/dirk-client), which keeps Dirk's API out of this module.
type dirkSigner struct {
	server, client *exec.Cmd
	loads          io.WriteCloser
	results        *json.Decoder
	// epoch is the epoch in which the last load attested. Dirk has no clock, so each load simply
	// uses the next epoch.
	epoch uint64
}

// startDirk returns when each key has signed once, which makes Dirk decrypt it.
func startDirk(
	ctx context.Context, b *bench, secrets []*validator.SecretKey, keys []validatorKey,
) (*dirkSigner, error) {
	client, err := buildTool(ctx, b.tool, "dirk-client")
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(ctx, 1)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(b.dir, "dirk")
	if err := writeDirkFolder(dir, addresses[0], secrets); err != nil {
		return nil, fmt.Errorf("files of Dirk: %w", err)
	}
	d := &dirkSigner{
		server: exec.CommandContext(ctx, b.dirk, "--base-dir", dir), //nolint:gosec // the user's program
		client: exec.CommandContext(ctx, client, addresses[0], dir), //nolint:gosec // our own program
		epoch:  1,
	}
	all := make([]duty, len(keys))
	for i, k := range keys {
		all[i].validatorKey = k
	}
	err = d.start(ctx, addresses[0])
	if err == nil {
		_, err = d.attestAll(all, slotDuties, true, time.Hour)
	}
	if err != nil {
		d.stop()
		return nil, err
	}
	return d, nil
}

func (d *dirkSigner) start(ctx context.Context, address string) (err error) {
	d.server.Stdout = os.Stderr
	d.server.Stderr = os.Stderr
	if err := d.server.Start(); err != nil {
		return fmt.Errorf("start Dirk: %w", err)
	}
	if err := poll(ctx, startTimeout, func() bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return err == nil && conn.Close() == nil
	}); err != nil {
		return fmt.Errorf("wait for Dirk: %w", err)
	}
	d.client.Stderr = os.Stderr
	d.loads, err = d.client.StdinPipe()
	if err != nil {
		return fmt.Errorf("start Dirk's client: %w", err)
	}
	results, err := d.client.StdoutPipe()
	if err == nil {
		d.results = json.NewDecoder(results)
		err = d.client.Start()
	}
	if err != nil {
		return fmt.Errorf("start Dirk's client: %w", err)
	}
	return nil
}

// attestAll is like [signerConns.attestAll]. If batch is set, the concurrent attestations are sent
// in one call.
func (d *dirkSigner) attestAll(list []duty, concurrency int, batch bool, duration time.Duration) (figure, error) {
	keys := make([][]byte, len(list))
	for i, duty := range list {
		keys[i], _ = hex.DecodeString(strings.TrimPrefix(duty.pubkey, "0x"))
	}
	d.epoch++
	load := map[string]any{"keys": keys, "epoch": d.epoch, "atOnce": concurrency, "batch": batch, "duration": duration}
	var result struct {
		Signed int           `json:"signed"`
		Took   time.Duration `json:"took"`
	}
	if err := errors.Join(json.NewEncoder(d.loads).Encode(load), d.results.Decode(&result)); err != nil {
		return figure{}, fmt.Errorf("the client of Dirk: %w", err)
	}
	return figure{Unit: "per second", Value: float64(result.Signed) / result.Took.Seconds(), Runs: result.Signed}, nil
}

func (d *dirkSigner) stop() {
	for _, cmd := range []*exec.Cmd{d.client, d.server} {
		if cmd.Process != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	}
}
