package signerproxy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// batch is how many keys one round adds, configures or removes. It keeps requests below the clients' limits.
const batch = 250

// loader keeps the client's keys equal to the share.
type loader struct {
	*sharer

	configured            map[string]settings
	gasFault, removeFault fault
}

type settings struct {
	feeRecipient string
	gasLimit     int64
}

func (l *loader) run(ctx context.Context) {
	defer l.keymanager.transport.CloseIdleConnections()
	for ctx.Err() == nil {
		if !l.round(ctx) {
			sleep.UnlessCalled(ctx, l.every, l.loadNow)
		}
	}
}

// round reports whether it changed something, so that there may be more to do.
func (l *loader) round(ctx context.Context) bool {
	changed, err := l.load(ctx)
	if ctx.Err() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setClientFault(err)
	return changed && err == nil
}

// list returns the keys that sign through this proxy, and the signers of all keys.
func (l *loader) list(ctx context.Context) (own []string, signers map[string]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.slot())
	defer cancel()
	signers, err = l.keymanager.list(ctx)
	if errors.Is(err, context.Canceled) {
		return nil, nil, err
	}
	configured := make(map[string]settings, len(signers)) // a client that has lost a key has lost its settings
	for key, signer := range signers {
		if l.keymanager.isProxy(signer) {
			own = append(own, key)
			configured[key] = l.configured[key]
		}
	}
	slices.Sort(own)
	l.configured = configured
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLoaded(own)
	if err != nil {
		l.setClientFault(err)
	}
	return own, signers, err
}

func (l *loader) load(ctx context.Context) (changed bool, err error) {
	own, signers, err := l.list(ctx)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	share := l.share
	current := l.current
	l.mu.Unlock()
	if missing := without(share.Keys, own); len(missing) > 0 {
		own, err = l.add(ctx, missing, signers)
		if err != nil {
			return false, err
		}
		changed = true
	}
	configured, err := l.configure(ctx, share)
	changed = changed || configured
	if changed || err != nil {
		return changed, err
	}
	// Last, because Prysm stops its duties while it has no keys.
	if extra := without(own, share.Keys); current && len(extra) > 0 {
		l.removeFault.set(l.log, l.keymanager.remove(ctx, extra)) // the client still serves its share
		rest, _, err := l.list(ctx)
		return len(rest) < len(own), err
	}
	return false, nil
}

// add returns the client's keys afterwards.
func (l *loader) add(ctx context.Context, keys []string, signers map[string]string) (own []string, err error) {
	if !slices.ContainsFunc(keys, func(key string) bool { return signers[key] != "" }) {
		if err := l.keymanager.add(ctx, keys); err != nil {
			return nil, err
		}
		own, signers, err = l.list(ctx)
		if err != nil {
			return nil, err
		}
	}
	for _, key := range keys {
		if signer := signers[key]; signer != "" && !l.keymanager.isProxy(signer) {
			return nil, fmt.Errorf("the client uses the signer %.100s for key %s: remove the key there, or set its signer to %s",
				signer, key, l.SignerURL)
		}
	}
	if lost := without(keys, own); len(lost) > 0 {
		return nil, fmt.Errorf("the client accepted key %s, but does not list it", lost[0])
	}
	return own, nil
}

// configure sets the fee recipient and the gas limit of loaded keys.
func (l *loader) configure(ctx context.Context, share wire.PoolShare) (changed bool, err error) {
	want := settings{share.FeeRecipient, share.GasLimit}
	count := 0
	for _, key := range share.Keys {
		if has, loaded := l.configured[key]; !loaded || has == want || count == batch {
			continue
		}
		if want.feeRecipient != "" {
			if err := l.keymanager.setFeeRecipient(ctx, key, want.feeRecipient); err != nil {
				return false, fmt.Errorf("set the fee recipient: %w", err)
			}
		}
		if want.gasLimit != 0 { // Prysm refuses it unless it uses builders, and otherwise the execution client decides
			l.gasFault.set(l.log, l.keymanager.setGasLimit(ctx, key, want.gasLimit))
		}
		l.configured[key] = want
		count++
	}
	return count > 0, nil
}

// without returns a batch of the keys that a sorted list lacks.
func without(keys, sorted []string) (rest []string) {
	for _, key := range keys {
		if _, found := slices.BinarySearch(sorted, key); !found && len(rest) < batch {
			rest = append(rest, key)
		}
	}
	return rest
}
