package sidecars

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pqfolder"
	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/internal/interchange"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/format"
)

func (f *allocateFlags) checkPostQuantum() error {
	if !f.postQuantum {
		return nil
	}
	if err := pqfolder.CheckLayout(keystore.Layout(f.layout)); err != nil {
		return kit.Usagef("--post-quantum with --layout %s: %w", f.layout, err)
	}
	if f.slashingProtection == "" {
		return kit.Usagef("--post-quantum needs --slashing-protection, whose watermarks the new keys get too")
	}
	return nil
}

// pqRun writes the post-quantum keys of one answer.
type pqRun struct {
	*allocateFlags
	folder pqfolder.Folder
	set    *client.KeySet
	keys   []pqfolder.Key
	// obstacles say why the pod lacks some keys.
	obstacles []string
	deleted   int
}

// beginPostQuantum runs before any keystore is written, and also without --post-quantum.
func (f *allocateFlags) beginPostQuantum(set *client.KeySet) (r *pqRun, err error) {
	r = &pqRun{allocateFlags: f, set: set}
	for _, listed := range set.Allocation.PostQuantumKeys {
		if listed.Obstacle != "" {
			r.obstacles = append(r.obstacles, listed.Obstacle)
			continue
		}
		r.keys = append(r.keys, pqfolder.Key{
			MovedPQKey: &set.PostQuantum[len(r.keys)],
			CacheHashes: map[leanxmss.Tree]string{
				leanxmss.XMSS: listed.XmssCacheSha256, leanxmss.VRF: listed.VrfCacheSha256,
			},
		})
	}
	r.folder, err = pqfolder.At(f.out, keystore.Layout(f.layout))
	if err != nil {
		return nil, err
	}
	r.deleted, err = r.folder.KeepOnly(r.keys)
	if err != nil {
		return nil, fmt.Errorf("delete post-quantum keys that the pod no longer has: %w", err)
	}
	if len(r.keys) > 0 {
		err = r.folder.CheckSpace(r.keys)
	}
	return r, err
}

// write leaves out a key whose caches the cluster has lost, so that the other validators run.
func (r *pqRun) write(ctx context.Context, a *kit.App, c *client.Client, s keyfolder.Settings, m *kit.Meter) error {
	if !r.postQuantum {
		return nil
	}
	held := r.set.Allocation
	var complete []pqfolder.Key
	for i, key := range r.keys {
		err := r.folder.Download(key, func(tree leanxmss.Tree) ([]byte, error) {
			ctx, cancel := r.Limit(ctx)
			defer cancel()
			return c.PQCacheOfPod(ctx, held.Namespace, held.Pod, key.Key.PublicKey, tree)
		})
		switch {
		case client.IsType(err, client.TypeCacheMissing):
			r.obstacles = append(r.obstacles, err.Error())
		case err != nil:
			return err
		default:
			complete = append(complete, key)
		}
		m.Show("caches of post-quantum keys downloaded", i+1, len(r.keys))
	}
	if len(complete) < len(r.keys) {
		if _, err := r.folder.KeepOnly(complete); err != nil {
			return err
		}
		if err := r.reportIncomplete(ctx, c); err != nil {
			r.obstacles = append(r.obstacles, err.Error())
		}
	}
	r.keys = complete
	watermarks, err := interchange.WatermarksOf(held.SlashingProtection, a.Now())
	if err != nil {
		return err
	}
	root, err := hex.DecodeString(strings.TrimPrefix(held.SlashingProtection.GenesisValidatorsRoot, "0x"))
	if err != nil || len(root) != 32 {
		return fmt.Errorf("%w: invalid genesis validators root", client.ErrAnswer)
	}
	return r.folder.Write(ctx, r.keys, pqfolder.Settings{
		KDF: s.KDF, Password: s.Password, Random: a.Random,
		Proposer:   clientconfig.Proposer{FeeRecipient: held.FeeRecipient, GasLimit: held.GasLimit},
		Watermarks: watermarks, GenesisValidatorsRoot: [32]byte(root),
	})
}

// reportIncomplete asks again without post-quantum keys, so that status names the pod until its
// next start. The cluster would otherwise assume that the pod has all that it was given.
func (r *pqRun) reportIncomplete(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	held := r.set.Allocation
	set, err := c.AllocateKeys(ctx, client.AllocateOptions{
		Namespace: held.Namespace, Pod: held.Pod, PodUID: held.PodUID, Pool: r.pool,
		Keys: r.allocateFlags.keys, SlashingProtection: true,
	}, nil)
	if err != nil {
		return fmt.Errorf("status will not show that: %w", err)
	}
	set.Zero()
	return nil
}

func (r *pqRun) warn(cmd *cobra.Command) {
	for _, obstacle := range r.obstacles {
		kit.Warn(cmd, "a validator cannot sign from Izar on: "+obstacle)
	}
	if r.deleted > 0 && !r.postQuantum {
		kit.Warn(cmd, "deleted "+format.Plural(r.deleted, "post-quantum keystore")+
			", because only --post-quantum gives them leaves that are safe")
	}
}

func (r *pqRun) report(w io.Writer) {
	if !r.postQuantum {
		return
	}
	fmt.Fprintf(w, "%s written; ", format.Plural(len(r.keys), "post-quantum keystore"))
	if r.layout == string(keystore.Prysm) {
		fmt.Fprintf(w, "start Prysm with --config-file=%s, and no other --datadir: "+
			"without its counters it signs at used leaves\n", r.folder.OptionsFile())
		return
	}
	fmt.Fprintf(w, "import %s into Lighthouse after each run of this command\n", r.folder.HistoryFile())
	if slices.ContainsFunc(r.keys, func(key pqfolder.Key) bool { return key.Key.Size.IsPruned() }) {
		fmt.Fprintln(w, "pruned keys need Lighthouse's --allow-devnet-pruning")
	}
}
