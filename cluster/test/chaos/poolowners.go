package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/google/uuid"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file simulates the owners of named pools. One owner pays for its own deposits: the cluster
// offers keys, which means that it hands out their deposit data, and the owner sends the deposits.

const (
	// Once every ownerGap, a pod of each pool asks for a key. The pool `limited` reaches its limit
	// around the time of a backup.
	ownerGap  = time.Second
	ownerPods = 16
	// batchGap is the time between batches of offered keys. latePayment is the mean delay of a late
	// payer.
	batchGap    = 3 * time.Second
	latePayment = 8 * time.Second
)

// These are the ways in which an offered key is paid for. Each batch has one key for each way.
const (
	paidAtOnce = iota
	paidLate
	paidTwice
	frontRun     // a thief deposits first, with other withdrawal credentials
	badSignature // like frontRun, but the first deposit is invalid
	paidAfterRestore
	keysPerBatch
)

// poolOwners are pods of named pools, and a payer who gets deposit data from the cluster.
type poolOwners struct {
	cluster *testCluster
	seen    *observations
	seed    *validator.Seed // lets the thief sign deposits
	// restores counts the confirmed restores.
	restores atomic.Int64
	// maxBatches limits the batches of offered keys, unless it is zero.
	maxBatches atomic.Int64

	mu    sync.Mutex
	files []wire.DepositData
	found []string
}

// newPoolOwners creates the pools.
func newPoolOwners(ctx context.Context, s *testCluster, seen *observations) (*poolOwners, error) {
	o := &poolOwners{cluster: s, seen: seen}
	mnemonicText, err := os.ReadFile(s.Nodes.MnemonicFile())
	if err != nil {
		return nil, fmt.Errorf("mnemonic: %w", err)
	}
	mnemonic, err := validator.ParseMnemonic(string(mnemonicText))
	if err != nil {
		return nil, err
	}
	o.seed = mnemonic.Seed("")
	for name, spec := range ledger.Pools() {
		var last error
		if err := await.For(ctx, workTime, errOperator, func() bool {
			// This fails until the cluster has raised its feature level.
			last = o.toLeader(ctx, http.MethodPut, "/v1/pools/"+name, spec, nil)
			return last == nil
		}); err != nil {
			return nil, errors.Join(err, last)
		}
	}
	return o, nil
}

// toLeader sends a request to each node in turn, starting with the last known leader, until one
// succeeds.
func (o *poolOwners) toLeader(ctx context.Context, method, path string, body, into any) (err error) {
	encoded, _ := json.Marshal(body) //nolint:errchkjson // types of the API
	apis := o.cluster.Nodes.APIs()
	first := max(0, int(o.seen.leader.Load()))
	for i := range apis {
		failed := o.cluster.send(ctx, method, apis[(first+i)%len(apis)]+path, encoded, into)
		if failed == nil {
			return nil
		}
		err = errors.Join(err, failed)
	}
	return err
}

// askForKeys lets pods ask for keys in turn. A pod's name begins with the name of its pool. The
// pods never release a key.
func (o *poolOwners) askForKeys(ctx context.Context) {
	for n := 0; sleep.For(ctx, ownerGap) == nil; n++ {
		for _, pool := range []string{ledger.Limited, ledger.External} {
			name := fmt.Sprintf("%s.%d", pool, n%ownerPods)
			_ = o.toLeader(ctx, http.MethodPost, "/v1/allocations", wire.AllocationRequest{
				Namespace:    namespace,
				Pod:          name,
				PodUID:       uuid.NewSHA1(uuid.Nil, []byte(name)).String(),
				Keys:         1,
				RemoteSigner: true,
				Pool:         pool,
			}, nil)
		}
	}
}

func poolOfPod(name string) string {
	if pool, _, named := strings.Cut(name, "."); named {
		return pool
	}
	return ledger.Default
}

type payment struct {
	due      time.Time
	restores int64 // number of restores to wait for
	data     validator.DepositData
}

// pay requests batches of deposit data, repeats each request until it is answered, and pays the
// deposits.
func (o *poolOwners) pay(ctx context.Context, r *rand.Rand) {
	var queue []payment
	for batch, next := 0, time.Now(); sleep.For(ctx, operatorGap) == nil; {
		var page wire.DepositDataPage
		offer := wire.OfferRequest{ID: fmt.Sprint("batch-", batch), Count: keysPerBatch}
		limit := o.maxBatches.Load()
		due := time.Now().After(next) && (limit == 0 || int64(batch) < limit)
		if due && o.toLeader(ctx, http.MethodPost, "/v1/pools/"+ledger.External+"/offers", offer, &page) == nil {
			batch++
			next = time.Now().Add(batchGap)
			for scenario, d := range page.Deposits {
				queue = append(queue, o.plan(d, scenario, r)...)
			}
		}
		failed := false // later payments wait: their order decides who owns a key
		queue = slices.DeleteFunc(queue, func(p payment) bool {
			if failed || time.Now().Before(p.due) || p.restores > o.restores.Load() {
				return false
			}
			failed = ctx.Err() != nil || o.send(ctx, p) != nil
			return !failed
		})
	}
}

// send completes the request even if the context ends. Otherwise the payment could arrive during
// the audit.
func (o *poolOwners) send(ctx context.Context, p payment) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), workTime)
	defer cancel()
	return ledger.Pay(ctx, o.cluster.chain, p.data)
}

func (o *poolOwners) plan(file wire.DepositData, scenario int, r *rand.Rand) []payment {
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.ContainsFunc(o.files, func(d wire.DepositData) bool { return d.Pubkey == file.Pubkey }) {
		o.found = append(o.found, file.Pubkey+" was offered in two batches")
	}
	o.files = append(o.files, file)
	d := validator.DepositData{
		PublicKey:   validator.PublicKey(common.FromHex(file.Pubkey)),
		Signature:   validator.Signature(common.FromHex(file.Signature)),
		Credentials: validator.Credentials(common.FromHex(file.WithdrawalCredentials)),
		AmountGwei:  uint64(file.AmountGwei), //nolint:gosec // positive
	}
	owner := common.HexToAddress(ledger.Pools()[ledger.External].WithdrawalAddress)
	if d.Credentials != validator.AddressCredentials(owner) || d.Verify(devchain.ForkVersion) != nil {
		o.found = append(o.found, fmt.Sprintf("wrong deposit data: %+v", file))
	}
	late := time.Now().Add(randomDuration(r, latePayment))
	stolen := d
	stolen.Credentials = validator.AddressCredentials([20]byte{6})
	switch scenario {
	case paidLate:
		return []payment{{data: d, due: late}}
	case paidTwice:
		return []payment{{data: d}, {data: d, due: late}}
	case frontRun:
		stolen.Signature = o.forge(stolen)
		fallthrough
	case badSignature:
		return []payment{{data: stolen}, {data: d}}
	case paidAfterRestore:
		return []payment{{data: d, restores: o.restores.Load() + 1}}
	}
	return []payment{{data: d}}
}

// forge signs deposit data with the secret of a newly offered key. It searches for the key's
// derivation index, which is near the number of deposit files received so far, unless responses
// were lost.
func (o *poolOwners) forge(d validator.DepositData) validator.Signature {
	for n := len(o.files) - 1; n < 2*len(o.files)+100; n++ {
		//nolint:gosec // not negative
		secret, err := o.seed.SigningKey(fsm.FirstOfferedIndex + uint64(n))
		if err == nil && secret.PublicKey() == d.PublicKey {
			return secret.Sign(d.SigningRoot(devchain.ForkVersion))
		}
	}
	o.found = append(o.found, d.PublicKey.String()+" was offered, but has none of the seed's next offered indexes")
	return d.Signature
}

func (o *poolOwners) offered() (pubkeys []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, d := range o.files {
		pubkeys = append(pubkeys, d.Pubkey)
	}
	return pubkeys
}

// repair is what an admin does after a restore: register all deposit data, move each adopted key (a
// key of the seed whose deposit the cluster found on the chain) to the pool that matches its
// withdrawal credentials, and confirm that the key runs nowhere else. It can be repeated.
func (o *poolOwners) repair(ctx context.Context, operator *client.Client) error {
	o.mu.Lock()
	files := slices.Clone(o.files)
	o.mu.Unlock()
	const path = "/v1/pools/" + ledger.External + "/registrations"
	for chunk := range slices.Chunk(files, 100) {
		var answer wire.Registered
		err := o.toLeader(ctx, http.MethodPost, path, wire.Registration{Deposits: chunk}, &answer)
		if err != nil || len(answer.Missing) > 0 {
			return cmp.Or(err, fmt.Errorf("not registered: %v", answer.Missing))
		}
	}
	if err := o.toLeader(ctx, http.MethodPost, path, wire.Registration{Complete: true}, nil); err != nil {
		return err
	}
	return o.placeAdopted(ctx, operator)
}

func (o *poolOwners) placeAdopted(ctx context.Context, operator *client.Client) error {
	chain, err := o.cluster.ledger.Read(ctx)
	if err != nil {
		return err
	}
	for k, err := range operator.Keys(ctx, "") {
		pool, _ := chain.PoolOf(k.Pubkey)
		if err == nil && k.Pool == fsm.NoPool {
			err = o.toLeader(ctx, http.MethodPost, "/v1/keys/move",
				wire.KeyMove{Pubkeys: []string{k.Pubkey}, Pool: pool}, nil)
		}
		if err == nil && k.State == wire.KeyStateResting && k.Holder.Pod == "" && k.Adopted != (wire.Stake{}) {
			err = operator.ConfirmStopped(ctx, validator.PublicKey(common.FromHex(k.Pubkey)), k.Fence)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// overpaid returns the violations that waiting cannot resolve: excess payments and wrong offers.
func (o *poolOwners) overpaid(chain *ledger.Ledger) []string {
	found := limitViolations(chain.Overpaid(o.offered()))
	o.mu.Lock()
	defer o.mu.Unlock()
	return append(found, limitViolations(o.found)...)
}

// mismatches compares a node's keys, and the pods that have them, with the chain.
func (o *poolOwners) mismatches(chain *ledger.Ledger, state nodeState) []string {
	var wrong []string
	for _, a := range slices.Concat(state.Allocations, state.Shares) {
		for _, key := range a.Keys {
			if pool, _ := chain.PoolOf(key); pool != poolOfPod(a.Pod) {
				wrong = append(wrong, fmt.Sprintf("pod %s has %s, which by the chain is of pool %q", a.Pod, key, pool))
			}
		}
	}
	return append(limitViolations(wrong), limitViolations(chain.Mismatches(state.Keys, o.offered()))...)
}

// poolFigures counts the keys of named pools by state.
func poolFigures(state nodeState) string {
	count := map[string]int{}
	for _, k := range state.Keys {
		if k.Pool != "" {
			count[fmt.Sprintf("%s %s", k.Pool, k.State)]++
		}
	}
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprintf("%s %d", what, count[what]))
	}
	return "keys in pools: " + strings.Join(parts, ", ")
}
