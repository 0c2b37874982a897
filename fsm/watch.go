package fsm

import (
	"fmt"
	"reflect"
)

// Changes is a set of watched places in the state.
type Changes struct {
	chans []<-chan struct{}
}

// WatchPod returns changes of the allocation or the request of a pod name.
func (v *View) WatchPod(namespace, name string) Changes {
	c := Changes{chans: []<-chan struct{}{v.from.replaced}}
	for _, table := range []string{tableAllocations, tableRequests} {
		ch, err := v.txn.WatchRow(table, podKey(namespace, name))
		if err != nil {
			panic(fmt.Sprintf("watch %s: %v", table, err))
		}
		c.chans = append(c.chans, ch)
	}
	return c
}

// WatchWaiting returns changes that concern a pod waiting for keys: its allocation or request,
// why deposits wait, the seed.
func (v *View) WatchWaiting(namespace, name string) Changes {
	c := v.watch(tableStatus, tableSecrets)
	c.chans = append(c.chans, v.WatchPod(namespace, name).chans...)
	return c
}

// WatchWork returns changes that concern the deposit controller: requests, deposits, stake changes,
// keys, the seed.
func (v *View) WatchWork() Changes {
	return v.watch(tableRequests, tableDeposits, tableStakeChanges, tableKeys, tableSecrets)
}

// WatchKeys returns changes of keys.
func (v *View) WatchKeys() Changes { return v.watch(tableKeys) }

// WatchHolders returns changes of allocations and requests.
func (v *View) WatchHolders() Changes { return v.watch(tableAllocations, tableRequests) }

// WatchSigner returns changes that concern the secrets of the remote signer.
func (v *View) WatchSigner() Changes { return v.watch(tableAllocations, tableSecrets) }

// WatchSecrets returns changes of the keyring and the seed.
func (v *View) WatchSecrets() Changes { return v.watch(tableSecrets) }

// WatchMembers returns changes of the members.
func (v *View) WatchMembers() Changes { return v.watch(tableMembers) }

// WatchReplaced returns when the whole state is replaced, by a restored backup or by another
// member's snapshot.
func (v *View) WatchReplaced() Changes { return Changes{chans: []<-chan struct{}{v.from.replaced}} }

func (v *View) watch(tables ...string) Changes {
	c := Changes{chans: []<-chan struct{}{v.from.replaced}}
	for _, table := range tables {
		ch, err := v.txn.Watch(table)
		if err != nil {
			panic(fmt.Sprintf("watch %s: %v", table, err))
		}
		c.chans = append(c.chans, ch)
	}
	return c
}

// Wait blocks until one of the places has changed since the View, or until done is closed. It
// reports whether something changed.
func (c Changes) Wait(done <-chan struct{}) bool {
	cases := make([]reflect.SelectCase, 0, len(c.chans)+1)
	for _, ch := range append(c.chans[:len(c.chans):len(c.chans)], done) {
		cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ch)})
	}
	chosen, _, _ := reflect.Select(cases)
	return chosen < len(c.chans)
}
