package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	keysPerImportFile = 500
	stockKeys         = 8
)

// keyTimer times commands in a cluster with a beacon node.
type keyTimer struct {
	commandTimer

	beacon *beacontest.Node
}

// keyBatch names a folder with secret keys to import, and a file that lists their public keys.
type keyBatch struct {
	folder, list string
	pubkeys      []string
}

// measureCommands times the commands for keys, in a new cluster for each size.
func measureCommands(ctx context.Context, b *bench) error {
	for size := range strings.SplitSeq(b.commandKeys, ",") {
		count, err := strconv.Atoi(size)
		if err != nil || count < 1 {
			return fmt.Errorf("--command-keys %q: expected positive numbers, separated by commas", b.commandKeys)
		}
		err = b.withBeacon(ctx, filepath.Join(b.dir, size), size+" keys", func(t *keyTimer) {
			t.depositFor(ctx, stockKeys)
			batch := t.newValidators("validators", count)
			t.run(ctx, "keys", "import", batch.folder)
			t.awaitIndex(ctx, batch)
			listing := t.timeListing(ctx)
			t.timeLookups(ctx)
			t.measure(ctx, "keys confirm-stopped", listing,
				"keys", "confirm-stopped", "--without-deposit", "--keys-file", batch.list)
			t.timePQBuild(ctx, batch)
			t.timeExitFiles(ctx, batch)
			t.timeExits(ctx, batch)
			t.measure(ctx, "keys retire", listing,
				"keys", "retire", "--force", "--reason", "benchmark", "--keys-file", batch.list)
			t.timeErasure(ctx, min(count, client.MaxErasedKeys, client.MaxExportedKeys))
			t.measure(ctx, "audit list --last 20", t.oneRequest(ctx), "audit", "list", "--last", "20")
			t.timeDepositData(ctx, count)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// depositFor lets the cluster pay for keys of the pod "stock".
func (t *keyTimer) depositFor(ctx context.Context, count int) {
	t.do(func() error {
		leader, err := t.leader(ctx)
		if err == nil {
			_, err = t.deposit(ctx, leader, count)
		}
		return err
	})
}

// newValidators writes random keys, and adds active validators for them to the beacon node. The
// funding account is their withdrawal address.
func (t *keyTimer) newValidators(name string, count int) keyBatch {
	batch := keyBatch{folder: t.path(name), list: t.path(name + ".txt")}
	owner := validator.AddressCredentials(common.HexToAddress(t.Chain.FundedAddress))
	t.do(func() error {
		configs := make([]string, count)
		for i := range configs {
			var raw [32]byte
			_, _ = rand.Read(raw[1:]) // The leading zero keeps the number below the group order.
			secret, err := validator.SecretKeyFromBytes(raw[:])
			if err != nil {
				return err
			}
			pubkey := secret.PublicKey()
			t.beacon.Set(func(n *beacontest.Node) {
				v := beacontest.NewValidator(len(n.Validators), "active_ongoing")
				v.Credentials = owner
				n.Validators[pubkey] = v
			})
			batch.pubkeys = append(batch.pubkeys, pubkey.String())
			configs[i] = fmt.Sprintf("type: file-raw\nkeyType: BLS\nprivateKey: \"%#x\"\n", raw)
		}
		return batch.write(configs)
	})
	return batch
}

// write writes the list, and the keys as configurations of Web3Signer, which need no decryption.
func (b keyBatch) write(configs []string) error {
	if err := os.Mkdir(b.folder, 0o700); err != nil {
		return err
	}
	for i, part := range slices.Collect(slices.Chunk(configs, keysPerImportFile)) {
		name := filepath.Join(b.folder, strconv.Itoa(i)+".yaml")
		if err := os.WriteFile(name, []byte(strings.Join(part, "---\n")), 0o600); err != nil {
			return err
		}
	}
	return os.WriteFile(b.list, []byte(strings.Join(b.pubkeys, "\n")), 0o600)
}

// awaitIndex waits until the cluster knows the validator indexes of a batch.
func (t *keyTimer) awaitIndex(ctx context.Context, batch keyBatch) {
	t.do(func() error {
		leader, err := t.leader(ctx)
		if err != nil {
			return err
		}
		for _, pubkey := range batch.pubkeys {
			err := poll(ctx, startTimeout, func() bool {
				var key wire.Key
				_, _ = t.call(ctx, http.MethodGet, leader.API+"/v1/keys/"+pubkey, nil, &key)
				return key.ValidatorIndex != nil
			})
			if err != nil {
				return fmt.Errorf("wait for the validator index of %s: %w", pubkey, err)
			}
		}
		return nil
	})
}

// timeListing returns the floor of commands that change all keys.
func (t *keyTimer) timeListing(ctx context.Context) floor {
	asJSON := t.run(ctx, "keys", "list", "-o", "json")
	listing := floor{"keys list -o json", asJSON.elapsed}
	asYAML := t.measure(ctx, "keys list -o yaml", listing, "keys", "list", "-o", "yaml")
	t.add("keys list -o yaml: memory", "MiB", asYAML.peakMiB)
	t.add("keys list -o json: memory", "MiB", asJSON.peakMiB)
	t.measure(ctx, "pq list", listing, "pq", "list")
	t.measure(ctx, "pq list -o json", listing, "pq", "list", "-o", "json")
	return listing
}

func (t *keyTimer) timeLookups(ctx context.Context) {
	one := t.oneRequest(ctx)
	for _, line := range []string{
		"keys list --pod bench/stock",
		"deposits list --pod bench/stock",
		"keys show seed:0",
		"keys show index:0",
	} {
		t.measure(ctx, line, one, strings.Fields(line)...)
	}
	t.measure(ctx, "keys import of one more key", one, "keys", "import", t.newValidators("one", 1).folder)
}

func (t *keyTimer) timeExitFiles(ctx context.Context, batch keyBatch) {
	const name = "keys exit --out --password-file"
	password := t.path("exit-password")
	t.do(func() error { return os.WriteFile(password, []byte(rand.Text()), 0o600) })
	exit := []string{"keys", "exit", "--yes", "--keys-file", batch.list, "--out"}
	plain := slices.Concat(exit, []string{t.path("plain-exits")})
	encrypted := slices.Concat(exit, []string{t.path("encrypted-exits"), "--password-file", password})
	if t.measure(ctx, name, t.floorOf(ctx, "without a password", plain...), encrypted...).elapsed > 0 {
		t.measure(ctx, name+", repeated", t.floorOf(ctx, "without a password", plain...), encrypted...)
	}
}

func (t *keyTimer) timeExits(ctx context.Context, batch keyBatch) {
	writes := t.smallestWrites(ctx, len(batch.pubkeys))
	t.beacon.Take("")
	t.measure(ctx, "keys exit", writes, "keys", "exit", "--yes", "--keys-file", batch.list)
	requests := t.beacon.Take("")
	exits := map[string]bool{} // The cluster sends each exit again, because this chain never shows it.
	for _, q := range requests {
		if strings.HasSuffix(q.Path, "/voluntary_exits") {
			exits[q.Body] = true
		}
	}
	t.add("keys exit: requests to the beacon node", "for each exit",
		float64(len(requests))/float64(max(1, len(exits))))
}

// smallestWrites is the floor of a command that commits its log entries one after the other.
func (t *commandTimer) smallestWrites(ctx context.Context, count int) floor {
	var leader leaderProcess
	project := wire.Project{Metadata: wire.ObjectMetadata{Name: strings.ToLower(rand.Text())}}
	t.do(func() (err error) {
		if leader, err = t.leader(ctx); err != nil {
			return err
		}
		return t.post(ctx, leader.API+"/v2/projects", project, http.StatusCreated)
	})
	return floor{"as many smallest writes, one after the other", t.do(func() error {
		for i := range count {
			project.Metadata.Description = strconv.Itoa(i)
			code, err := t.call(ctx, http.MethodPut, leader.API+"/v2/projects/"+project.Metadata.Name, project, nil)
			if err != nil || code != http.StatusOK {
				return errors.Join(err, fmt.Errorf("%w: change a project: status %d", errAnswer, code))
			}
		}
		return nil
	})}
}

// timeErasure takes new keys, because a key with a pending exit cannot be erased.
func (t *keyTimer) timeErasure(ctx context.Context, count int) {
	batch := t.newValidators("leaving", count)
	t.run(ctx, "keys", "import", batch.folder)
	t.run(ctx, "keys", "confirm-stopped", "--without-deposit", "--without-chain-check", "--keys-file", batch.list)
	t.run(ctx, "keys", "export", "--yes", "--keys-file", batch.list, "--out", t.path("exported"), "--layout", "prysm")
	t.measure(ctx, fmt.Sprintf("keys erase of %d", count), t.oneRequest(ctx),
		"keys", "erase", "--yes", "--keystores-opened", "--keys-file", batch.list)
}
