package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

// keysPerValidator is the number of keys of a simulated validator.
const keysPerValidator = 2

const validatorHelp = `Simulate a validator that uses the remote signer. Its keys stay in the cluster, which
signs its attestations in every slot. There is no beacon node, so the attestations reach
no chain.

A validator with a new NAME first requests keys. A NAME that has run before keeps its
identity and requests no new keys, so you can watch the signer refuse it once its keys
have moved.

With --pool, the validator joins a shared pool and signs with its share. When you stop
it, it first transfers its keys to the other pods. A second signal ends it immediately.`

func validatorCommand(signals <-chan os.Signal) *cobra.Command {
	dir := DefaultDir
	pool := ""
	cmd := &cobra.Command{
		Use:   "validator NAME",
		Short: "Simulate a validator that uses the remote signer",
		Long:  validatorHelp,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir = chosenDir(cmd.Flags(), dir)
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			untilFirstSignal, stop := context.WithCancel(ctx)
			defer stop()
			go func() {
				terminals := terminals()
				// The first signal calls only stop, and the second also cancel. This loop runs
				// until the program ends.
				for s := range signals {
					if s != syscall.SIGHUP || hungUp(terminals) {
						if untilFirstSignal.Err() != nil {
							cancel()
						}
						stop()
					}
				}
			}()
			if pool != "" {
				return runInPool(ctx, untilFirstSignal, dir, pool, args[0], cmd.OutOrStdout())
			}
			v, err := openValidator(untilFirstSignal, dir, args[0], cmd.OutOrStdout())
			if err != nil {
				return err
			}
			defer v.signer.Close()
			fmt.Fprintf(v.out, "%s has the keys %s\n", v.Name, strings.Join(v.Keys, ", "))
			v.run(untilFirstSignal)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "folder of the cluster")
	cmd.Flags().StringVar(&pool, "pool", "", "shared pool to join")
	return cmd
}

// exampleValidator simulates a validator client with one pod's keys.
type exampleValidator struct {
	ValidatorPod

	chain  duties.Chain
	signer *duties.Client
	out    io.Writer
	// pollsKeys means that the validator asks the signer for its keys in every slot.
	pollsKeys bool
	// votesOnPayloads is set after the Gloas fork, where a pod without such votes counts as outdated.
	votesOnPayloads bool
}

// ValidatorPod is the state that an example validator keeps across restarts.
type ValidatorPod struct {
	Name string   `json:"name"`
	UID  string   `json:"uid"`
	Keys []string `json:"keys"`
}

// openValidator loads the pod that an earlier start of this validator has saved. If there is none,
// it allocates keys.
func openValidator(ctx context.Context, dir, name string, out io.Writer) (*exampleValidator, error) {
	cluster, err := ReadClusterFile(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: is the cluster running?", err)
	}
	f := &dataFolder{path: dir}
	path := f.pathTo("validators", name+".json")
	text, err := readOrCreateFile(path, func() (string, error) {
		pod, err := NewValidatorPod(ctx, cluster, name)
		if err != nil {
			return "", err
		}
		encoded, err := json.Marshal(pod)
		return string(encoded), err
	})
	if err != nil {
		return nil, err
	}
	v := &exampleValidator{chain: cluster.Beacon, out: out, votesOnPayloads: cluster.Chain.BeaconAPI != ""}
	if err := json.Unmarshal([]byte(text), &v.ValidatorPod); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	token, err := os.ReadFile(cluster.AdminTokenFile)
	if err != nil {
		return nil, fmt.Errorf("access token: %w", err)
	}
	config, err := cluster.TLSConfig()
	if err != nil {
		return nil, err
	}
	v.signer = duties.New(cluster.Signers(),
		defaultNamespace+"/"+v.Name+"/"+v.UID, strings.TrimSpace(string(token)), config)
	return v, nil
}

// NewValidatorPod requests remote-signer keys for a simulated pod with a new UID, and waits until
// they are allocated.
func NewValidatorPod(ctx context.Context, cluster ClusterFile, name string) (ValidatorPod, error) {
	pod := ValidatorPod{Name: name, UID: uuid.NewString()}
	servers := make([]string, len(cluster.Nodes))
	for i, n := range cluster.Nodes {
		servers[i] = n.API
	}
	c, err := client.New(client.Config{
		Servers: servers, TokenFile: cluster.AdminTokenFile, CAFile: cluster.CAFile, UserAgent: "keysteward-local",
	})
	if err != nil {
		return pod, fmt.Errorf("client: %w", err)
	}
	defer c.Close()
	// Wait for the current feature level. After an upgrade, the cluster supports remote signing
	// only once its members know each other's versions.
	hasCurrentLevel := func() (bool, error) {
		status, err := c.Cluster(ctx)
		return err == nil && status.FeatureLevel >= fsm.FeatureLevel, nil
	}
	if err := await.Poll(ctx, hasCurrentLevel); err != nil {
		return pod, fmt.Errorf("feature level: %w", err)
	}
	request := wire.AllocationRequest{
		Namespace:    defaultNamespace,
		Pod:          name,
		PodUID:       pod.UID,
		Keys:         keysPerValidator,
		RemoteSigner: true,
	}
	for {
		got, _, err := c.Allocate(ctx, request, 20*time.Second)
		if err != nil {
			return pod, fmt.Errorf("keys for %s: %w", name, err)
		}
		if got != nil {
			pod.Keys = got.Keys
			return pod, nil
		}
	}
}

// run signs the attestations of each slot until the context ends.
func (v *exampleValidator) run(ctx context.Context) {
	for slot := v.chain.Slot(time.Now()) + 1; ; slot++ {
		if v.pollsKeys {
			// Errors are ignored here, because the proxy logs them.
			if keys, err := v.signer.PublicKeys(ctx); err == nil {
				v.Keys = keys
			}
		}
		if sleep.For(ctx, time.Until(v.chain.Start(slot))) != nil {
			return
		}
		for _, key := range v.Keys {
			// The slot in which a key attests within an epoch depends only on the key, so every pod
			// computes the same slot.
			if (slot+int64(crc32.ChecksumIEEE([]byte(key))))%v.chain.SlotsPerEpoch == 0 {
				v.attest(ctx, slot, key)
			}
		}
	}
}

func (v *exampleValidator) attest(ctx context.Context, slot int64, key string) {
	began := time.Now()
	signature, err := v.signer.Sign(ctx, key, v.chain.Attestation(slot, 0))
	took := time.Since(began).Round(time.Millisecond)
	refused := (*duties.Refused)(nil)
	switch {
	case errors.As(err, &refused):
		fmt.Fprintf(v.out, "slot %d: %s: refused: %v\n", slot, key[:10], refused)
	case err != nil:
		fmt.Fprintf(v.out, "slot %d: %s: missed after %v: %v\n", slot, key[:10], took, err)
	default:
		fmt.Fprintf(v.out, "slot %d: %s: attested in %v: %s…\n", slot, key[:10], took, signature[:18])
		if !v.votesOnPayloads {
			return
		}
		if _, err := v.signer.Sign(ctx, key, v.chain.PayloadVote(slot)); err != nil {
			fmt.Fprintf(v.out, "%s: no vote on the payload of slot %d: %v\n", key[:10], slot, err)
		}
	}
}
