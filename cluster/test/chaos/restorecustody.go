package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	custodyPool = "custody"
	// custodyKeys is enough for an export and a retirement before each of three incidents, and for
	// pods after the last one.
	custodyKeys = 8
	// outsider is the user of the keys that have left the cluster.
	outsider = "a validator outside"
)

var errTwoUsers = errors.New("a keystore is in two places")

// keyCustody tracks imported keys whose secrets leave the cluster: to pods as keystores, by an
// export, or back to their owner. Its operator does only what the runbook says, and does not repeat
// a command that a surviving cluster should remember.
type keyCustody struct {
	operator *client.Client
	repeat   func(ctx context.Context, name string, command func() error) error
	secrets  map[validator.PublicKey]*validator.SecretKey
	// users maps each key to the party that signs with it.
	users    map[validator.PublicKey]string
	exported validator.PublicKey
	// lateImport is the last key that was imported after the backup.
	lateImport validator.PublicKey
	pods       int
}

// prepare imports the keys that the backup will have, and gives one of them to a pod.
func (c *keyCustody) prepare(ctx context.Context) error {
	c.secrets = map[validator.PublicKey]*validator.SecretKey{}
	c.users = map[validator.PublicKey]string{}
	spec := wire.PoolSpec{
		Namespaces:        []string{namespace},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: local.WithdrawalAddress,
	}
	if err := c.repeat(ctx, "pool for keystores", func() error {
		_, err := c.operator.Pool(custodyPool).Put(ctx, spec)
		return err
	}); err != nil {
		return err
	}
	for range custodyKeys {
		if _, err := c.importNew(ctx); err != nil {
			return err
		}
	}
	return c.startPod(ctx, 1)
}

func (c *keyCustody) importNew(ctx context.Context) (validator.PublicKey, error) {
	//nolint:gosec // there are few keys
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), byte(len(c.secrets)+1)))
	if err != nil {
		return validator.PublicKey{}, err
	}
	c.secrets[secret.PublicKey()] = secret
	return secret.PublicKey(), c.moveIn(ctx, secret.PublicKey())
}

// moveIn stops the outside user of a key, imports the key, and confirms that it runs nowhere else.
func (c *keyCustody) moveIn(ctx context.Context, pubkey validator.PublicKey) error {
	delete(c.users, pubkey)
	return c.repeat(ctx, "import", func() error {
		return importAndConfirm(ctx, c.operator, custodyPool, c.secrets[pubkey])
	})
}

func importAndConfirm(ctx context.Context, operator *client.Client, pool string, secret *validator.SecretKey) error {
	if _, err := operator.Pool(pool).ImportKeys(ctx, []*validator.SecretKey{secret}, nil); err != nil {
		return err
	}
	key, err := operator.Key(ctx, secret.PublicKey())
	if err != nil {
		return err
	}
	return operator.ConfirmStoppedWithoutDeposit(ctx, secret.PublicKey(), key.Fence)
}

func (c *keyCustody) use(pubkey validator.PublicKey, party string) error {
	if other := c.users[pubkey]; other != "" {
		return fmt.Errorf("%w: %s got %s, with which %s signs", errTwoUsers, party, pubkey, other)
	}
	c.users[pubkey] = party
	return nil
}

func (c *keyCustody) lastPod() string { return fmt.Sprint("files-", c.pods) }

func (c *keyCustody) startPod(ctx context.Context, keys int) error {
	c.pods++
	name := c.lastPod()
	options := client.AllocateOptions{
		Namespace: namespace, Pod: name, PodUID: name, Keys: int64(keys), Pool: custodyPool,
	}
	var got *client.KeySet
	err := c.repeat(ctx, "keystores", func() (err error) {
		attempt, cancel := context.WithTimeout(ctx, callTime)
		defer cancel()
		got, err = c.operator.AllocateKeys(attempt, options, nil)
		return err
	})
	if err != nil {
		return err
	}
	defer got.Zero()
	for _, key := range got.Keys {
		err = errors.Join(err, c.use(key.PublicKey, name))
	}
	return err
}

// stopPods stops the pods. That is enough for the confirmation of a restore, because the pod that
// the backup knows ended long ago.
func (c *keyCustody) stopPods() {
	maps.DeleteFunc(c.users, func(_ validator.PublicKey, user string) bool { return user != outsider })
}

// freeKeys stops and releases all pods, and returns the keys that the cluster would then give to a
// pod as keystores.
func (c *keyCustody) freeKeys(ctx context.Context) (free []validator.PublicKey, err error) {
	c.stopPods()
	err = c.repeat(ctx, "release of keystores", func() error {
		if err := releasePods(ctx, c.operator, custodyPool); err != nil {
			return err
		}
		free = nil
		for pubkey := range c.secrets {
			switch key, err := c.operator.Key(ctx, pubkey); {
			case client.IsType(err, client.TypeNotFound), key.State == wire.KeyStateRetired, key.Pause.Scope != "":
			case err != nil:
				return err
			case !key.Uses.Keystore.Allowed:
				return fmt.Errorf("%s: %s", pubkey, key.Uses.Keystore.Detail)
			default:
				free = append(free, pubkey)
			}
		}
		return nil
	})
	return free, err
}

func releasePods(ctx context.Context, operator *client.Client, pool string) error {
	list, err := operator.Assignments(ctx, wire.ConsistencyLinearizable)
	for _, a := range list.Assignments {
		if a.Pool == pool {
			release := client.ReleaseOptions{
				Namespace:      a.Namespace,
				Pod:            a.Pod,
				PodUID:         a.PodUID,
				Fence:          a.Fence,
				ConfirmStopped: true,
			}
			err = errors.Join(err, operator.Release(ctx, release))
		}
	}
	return err
}

// changeAfterBackup makes changes that the backup does not contain: it exports a key, gives one
// back to its owner, imports one, and starts another pod.
func (c *keyCustody) changeAfterBackup(ctx context.Context) error {
	free, err := c.freeKeys(ctx)
	if err != nil {
		return err
	}
	if len(free) < 2 {
		return fmt.Errorf("only %d imported keys can be used", len(free))
	}
	c.exported = free[0]
	export := client.ExportOptions{ID: uuid.NewString()}
	err = c.repeat(ctx, "export", func() error {
		_, err := c.operator.ExportKeys(ctx, free[:1], export)
		return err
	})
	if err := errors.Join(err, c.use(free[0], outsider), c.retire(ctx, free[1]), c.use(free[1], outsider)); err != nil {
		return err
	}
	c.lateImport, err = c.importNew(ctx)
	if err != nil {
		return err
	}
	return c.startPod(ctx, 1)
}

func (c *keyCustody) retire(ctx context.Context, pubkey validator.PublicKey) error {
	return c.repeat(ctx, "retirement", func() error {
		_, err := c.operator.RetireKey(ctx, pubkey, "it runs elsewhere", true)
		if client.IsType(err, client.TypeNotFound) {
			return nil
		}
		return err
	})
}

// beforeConfirmation stops the pods. After a total loss, it tells the cluster again which keys have
// left.
func (c *keyCustody) beforeConfirmation(ctx context.Context, how incident, r wire.Restore) (err error) {
	c.stopPods()
	if how == restoreOverCluster && !slices.Contains(r.DiscardedImports, c.lateImport.String()) {
		return fmt.Errorf("the restore does not name the discarded key %s", c.lateImport)
	}
	if how == restoreOverCluster {
		return c.resumeKeysOfPods(ctx, r)
	}
	if how == totalLoss {
		for pubkey := range c.users {
			err = errors.Join(err, c.retire(ctx, pubkey))
		}
		err = errors.Join(err, c.confirmPodOfBackup(ctx))
	}
	return err
}

// confirmPodOfBackup confirms that the first pod has stopped, if the pod has no allocation because
// its only key was just retired. The key's pause still names the pod.
func (c *keyCustody) confirmPodOfBackup(ctx context.Context) error {
	const pod = "files-1"
	return c.repeat(ctx, "stop of the first pod", func() error {
		if _, err := c.operator.Allocation(ctx, namespace, pod); !client.IsType(err, client.TypeNotFound) {
			return err
		}
		err := c.operator.Release(ctx, client.ReleaseOptions{
			Namespace: namespace, Pod: pod, PodUID: pod, ConfirmStopped: true,
		})
		if client.IsType(err, client.TypeNotFound) {
			return nil
		}
		return err
	})
}

// resumeKeysOfPods requires that the restore names the last pod, and confirms that the pods which
// it names have stopped.
func (c *keyCustody) resumeKeysOfPods(ctx context.Context, r wire.Restore) error {
	if !slices.ContainsFunc(r.PodsWithPausedKeys, func(p wire.PodWithPausedKeys) bool { return p.Pod == c.lastPod() }) {
		return fmt.Errorf("the restore does not name pod %s, which has a keystore", c.lastPod())
	}
	request := wire.ResumeRequest{ConfirmStopped: true}
	for _, p := range r.PausedKeys {
		// Resuming clears all reasons for a pause at once, so skip retired keys, which still run
		// outside the cluster.
		if strings.HasPrefix(p.Reason, "had its keystore in pod") && !strings.Contains(p.Reason, "was retired before") {
			request.Targets.Pubkeys = append(request.Targets.Pubkeys, p.Name)
		}
	}
	return c.repeat(ctx, "end of the pods' pauses", func() error {
		_, err := c.operator.Resume(ctx, request)
		return err
	})
}

// takeAll gives a new pod every keystore that the cluster is willing to allocate.
func (c *keyCustody) takeAll(ctx context.Context) error {
	free, err := c.freeKeys(ctx)
	if err != nil {
		return err
	}
	return c.startPod(ctx, len(free))
}

// finish brings the last exported key back to a pod, and then frees all keys.
func (c *keyCustody) finish(ctx context.Context) error {
	if err := errors.Join(c.moveIn(ctx, c.exported), c.takeAll(ctx)); err != nil {
		return err
	}
	if c.users[c.exported] == "" {
		return fmt.Errorf("the exported key %s cannot be used again", c.exported)
	}
	_, err := c.freeKeys(ctx)
	return err
}
