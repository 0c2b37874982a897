package signerproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxKeysPerRound is how many keys one round adds, configures or removes. It keeps requests
	// below the clients' size limits.
	maxKeysPerRound = 250
	// maxKeysPerRemoval is how many keys one request removes. Lighthouse cannot sign until it has
	// finished such a request.
	maxKeysPerRemoval = 10
)

// keyLoader adds and removes keys through the keymanager API, so that the validator client has
// exactly the keys that the cluster assigns to the pod (its share).
type keyLoader struct {
	*shareReporter

	settings *settingsSyncer
	// listed is the client's last list of remote keys. own has the listed keys that sign through
	// this proxy, in sorted order. foreign maps each of the other keys to its signer's URL.
	listed  []remoteKey
	own     []string
	foreign map[string]string
	// delaysImports is set if the client has accepted a key but does not list it yet. Teku does
	// that for two epochs if doppelganger detection is on. The field turns off the workaround that
	// removes a key and adds it again (importAgain), because the detection would reject the key. It
	// stays false for a pod in a shared pool, which cannot use doppelganger detection.
	delaysImports bool
	// keystoresDue is when the client is next asked for its keystores.
	keystoresDue time.Time

	removeFault, reimportFault, keystoresFault faultTracker
}

func newKeyLoader(s *shareReporter) *keyLoader {
	return &keyLoader{
		shareReporter:  s,
		settings:       newSettingsSyncer(s),
		removeFault:    faultTracker{what: "key removal"},
		reimportFault:  faultTracker{what: "second import"},
		keystoresFault: faultTracker{what: "keystore check"},
	}
}

func (l *keyLoader) run(ctx context.Context) {
	if k, isHTTP := l.keymanager.(*httpKeymanager); isHTTP {
		defer k.transport.CloseIdleConnections()
	}
	for ctx.Err() == nil {
		if !l.round(ctx) {
			sleep.UnlessCalled(ctx, l.every, l.loadNow)
		}
	}
}

// round makes one pass at bringing the client's keys in line with the pod's assigned keys. It
// reports whether it changed something, in which case the next round should follow at once.
func (l *keyLoader) round(ctx context.Context) bool {
	changed, err := l.load(ctx)
	if ctx.Err() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setClientFault(err)
	return changed && err == nil
}

// list reads the client's remote keys, and records which of them use this proxy as their signer.
func (l *keyLoader) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.slot())
	defer cancel()
	listed, err := l.keymanager.list(ctx)
	if errors.Is(err, context.Canceled) {
		return err
	}
	if err != nil {
		l.settings.checkAll()
		l.keystoresDue = time.Time{} // The client may restart with other files.
	}
	if !slices.Equal(listed, l.listed) {
		l.setListed(listed)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLoaded(l.own)
	if err != nil {
		l.setClientFault(err)
		// Stop reporting refused settings, because the client is now unreachable.
		l.findings.BuildersError = ""
		l.findings.SettingsError = ""
	}
	return err
}

func (l *keyLoader) setListed(listed []remoteKey) {
	l.listed = listed
	l.own = make([]string, 0, len(listed))
	l.foreign = map[string]string{}
	for _, key := range listed {
		if key.URL == l.SignerURL || l.isProxy(key.URL) {
			l.own = append(l.own, key.Pubkey)
		} else {
			l.foreign[key.Pubkey] = key.URL
		}
	}
	slices.Sort(l.own)
	l.own = slices.Compact(l.own)
}

// isProxy reports whether a signer URL points to this proxy. It compares only the host and the
// port, because Prysm reports the URL from its command line instead of the URL with which the key
// was added.
func (l *keyLoader) isProxy(signer string) bool {
	u, err := url.Parse(signer)
	if err != nil || u.Port() != l.signer.Port() {
		return false
	}
	bothLoopback := outside.IsLoopback(u.Hostname()) && outside.IsLoopback(l.signer.Hostname())
	return strings.EqualFold(u.Hostname(), l.signer.Hostname()) || bothLoopback
}

func (l *keyLoader) load(ctx context.Context) (changed bool, err error) {
	if err := l.list(ctx); err != nil {
		return false, err
	}
	l.examineKeystores(ctx)
	l.mu.Lock()
	share := l.share
	l.mu.Unlock()
	l.settings.track(l.own, share.Keys)
	var addErr error
	if missing := keysNotIn(share.Keys, l.own); len(missing) > 0 {
		l.settings.forceWrite(missing...)
		addErr = l.add(ctx, missing)
		changed = true
		// Queue the new keys for a check of their settings, such as the fee recipient. Do so even
		// if add failed, because the client may have accepted some of the keys and will sign with
		// them.
		l.settings.track(l.own, share.Keys)
	}
	configured, err := l.settings.configure(ctx, share)
	if changed || configured || err != nil {
		return true, cmp.Or(addErr, err)
	}
	if l.importAgain(ctx) {
		return true, nil
	}
	// Keys are removed only after all new keys were added, because Prysm stops its duties while it
	// has no keys.
	extra := keysNotIn(l.own, share.Keys)
	if len(extra) == 0 || !l.mayRemove(share.ShareVersion) {
		return false, nil
	}
	before := len(l.own)
	removeErr := l.remove(ctx, extra, share.ShareVersion)
	err = l.list(ctx)
	if removeErr == nil && sortedContains(l.own, extra[0]) {
		removeErr = fmt.Errorf("the client still lists key %s after its removal: restart the client", extra[0])
	}
	// A failed removal is only logged, because the extra keys do not stop the client from signing
	// with its assigned keys.
	l.removeFault.set(l.log, removeErr)
	return len(l.own) < before, err
}

// add adds keys to the client. It fails if the client uses another signer for one of them.
func (l *keyLoader) add(ctx context.Context, keys []string) error {
	if !slices.ContainsFunc(keys, func(key string) bool { return l.foreign[key] != "" }) {
		err := l.keymanager.add(ctx, keys)
		l.mu.Lock()
		l.reimport.schedule()
		l.mu.Unlock()
		if err != nil {
			return err
		}
		if err := l.list(ctx); err != nil {
			return err
		}
	}
	for _, key := range keys {
		if signer := l.foreign[key]; signer != "" {
			return fmt.Errorf(
				"the client uses the signer %.100s for key %s: remove the key from the client, or set the key's "+
					"signer to %s",
				signer, key, l.SignerURL)
		}
	}
	if lost := keysNotIn(keys, l.own); len(lost) > 0 {
		l.delaysImports = l.Pool == ""
		return fmt.Errorf("the client accepted key %s, but does not list it", lost[0])
	}
	return nil
}

// remove removes keys from the client in small batches. It stops after one slot, or when the pod's
// assigned keys change. It continues after a failure, so that keys that cannot be removed do not
// block the others, and returns the first error.
func (l *keyLoader) remove(ctx context.Context, keys []string, shareVersion string) (err error) {
	deadline := time.Now().Add(l.slot())
	for batch := range slices.Chunk(keys, maxKeysPerRemoval) {
		err = cmp.Or(err, l.keymanager.remove(ctx, batch))
		if ctx.Err() != nil || time.Now().After(deadline) || !l.mayRemove(shareVersion) {
			break
		}
	}
	return err
}

// mayRemove reports whether it is safe to remove unassigned keys from the client. It is safe only
// if shareVersion is known to be the current version of the pod's list of assigned keys.
func (l *keyLoader) mayRemove(shareVersion string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current && l.share.ShareVersion == shareVersion
}

// keysNotIn returns up to maxKeysPerRound of the keys that are not in the sorted list.
func keysNotIn(keys, sorted []string) (rest []string) {
	if slices.Equal(keys, sorted) {
		return nil
	}
	for _, key := range keys {
		if len(rest) < maxKeysPerRound && !sortedContains(sorted, key) {
			rest = append(rest, key)
		}
	}
	return rest
}

func sortedContains(sorted []string, key string) bool {
	_, found := slices.BinarySearch(sorted, key)
	return found
}
