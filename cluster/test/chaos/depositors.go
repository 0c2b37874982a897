package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// depositGap is the time between new depositors.
	depositGap = 3 * time.Second
	// depositPatience is longer than any fault.
	depositPatience = 3 * time.Minute
)

// depositors are pods that allocate keys with package client and never release them, so that there
// are always new deposits.
type depositors struct {
	cluster *testCluster
	signing *history.Signing
	rec     *history.Recorder
	asking  sync.WaitGroup

	mu  sync.Mutex
	all []*depositor
}

type depositor struct {
	name, uid string
	keys      int64
	got       []string // public keys of the received secrets
	err       error    // why it received no keys
}

func newDepositors(s *testCluster) *depositors {
	return &depositors{cluster: s, signing: history.NewSigning(), rec: history.NewRecorder()}
}

// run adds depositors until the context ends, and waits for all of them.
func (d *depositors) run(ctx context.Context) {
	defer d.asking.Wait()
	for {
		d.request(ctx, 1)
		if sleep.For(ctx, depositGap) != nil {
			return
		}
	}
}

// request creates a pod for each of these numbers of keys. Each pod sends its first request to a
// different node.
func (d *depositors) request(ctx context.Context, keys ...int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range keys {
		first := len(d.all)
		one := &depositor{name: fmt.Sprintf("depositor-%d", first), uid: uuid.NewString(), keys: n}
		d.all = append(d.all, one)
		d.asking.Go(func() {
			got, err := d.allocate(ctx, one, first)
			d.mu.Lock()
			defer d.mu.Unlock()
			one.got = got
			one.err = err
		})
	}
}

func (d *depositors) allocate(ctx context.Context, one *depositor, first int) (got []string, err error) {
	c, err := d.cluster.newClient(first, -1)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, depositPatience)
	defer cancel()
	set, err := c.AllocateKeys(ctx, client.AllocateOptions{
		Namespace: namespace, Pod: one.name, PodUID: one.uid, Keys: one.keys, Hold: time.Second,
	}, nil)
	if err != nil {
		return nil, err
	}
	for _, k := range set.Keys {
		got = append(got, k.PublicKey.String())
		k.Secret.Zero()
	}
	d.signing.Begin(one.name, one.uid, got, d.rec.Now())
	return got, nil
}

// violations compares the received keys with the request and the state.
func (d *depositors) violations(state nodeState) (found []string) {
	held := map[string][]string{}
	for _, a := range state.Allocations {
		held[a.Pod] = a.Keys
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.all {
		if len(one.got) == 0 {
			continue // the response may be lost
		}
		if !slices.Equal(one.got, held[one.name]) || int64(len(one.got)) != one.keys {
			found = append(found, fmt.Sprintf("%s requested %d keys and received %v, the state has %v",
				one.name, one.keys, one.got, held[one.name]))
		}
	}
	return found
}

// keys returns the public keys that depositors have received.
func (d *depositors) keys() (keys []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.all {
		keys = append(keys, one.got...)
	}
	return keys
}

// served returns the number of depositors with keys.
func (d *depositors) served() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.all {
		if len(one.got) > 0 {
			n++
		}
	}
	return n
}
