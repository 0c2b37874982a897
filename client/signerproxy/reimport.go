package signerproxy

import (
	"context"
	"fmt"
	"time"
)

// reimport schedules a workaround that makes Teku perform the sync committee duties of newly
// imported keys.
//
// Whenever a key is imported, Teku recalculates the duties of all keys whose validator indexes it
// knows. But it looks up the indexes of new keys only in slot 1 of each epoch. A new key therefore
// gets no sync committee duty until the next import or the next sync committee period. To force a
// second import, the proxy waits for the lookup, and then removes one key and adds it again.
//
// The workaround must not be used on other clients. Lodestar would take epochs to use the key
// again, and could drop the sync committee duties of its other keys.
type reimport struct {
	// imported is the time of the last import. It is zero if no second import is needed.
	imported time.Time
	// key is the key to remove and add again, or empty if none is chosen yet. The fields from and
	// until bound the period in which that is safe, because the key has no attestation to sign.
	key         string
	from, until time.Time
	// lastSync is the time of each loaded key's last sync message.
	lastSync map[string]time.Time
}

// schedule records that keys were imported just now.
func (r *reimport) schedule() {
	r.imported = time.Now()
	r.key = ""
}

// observe examines a request from Teku to choose the key to remove and add again. It chooses a key
// that has just attested, because that key has no further attestation in this epoch.
func (r *reimport) observe(request clientRequest, slot time.Duration, slotsPerEpoch int64) {
	now := time.Now()
	if request.kind == syncMessageType {
		r.lastSync[request.key] = now
	}
	chosen := r.key != "" && now.Before(r.until)
	attested := request.kind == attestationType && request.served
	if !attested || r.imported.IsZero() || chosen || r.isInSyncCommittee(request.key, slot) {
		return
	}
	// Go on only if Teku has looked up the new validator indexes, which it does in slot 1 of each
	// epoch. The lookup counts as done once an epoch that began after the import has reached
	// slot 3.
	slotsSince := (request.slot-3+slotsPerEpoch)%slotsPerEpoch + 3
	if !r.imported.Before(now.Add(-time.Duration(slotsSince) * slot)) {
		return
	}
	r.key = request.key
	// Wait half a slot. By then the other keys have attested too, and the next block is not due
	// yet.
	r.from = now.Add(slot / 2)
	r.until = now.Add(time.Duration(slotsPerEpoch-request.slot%slotsPerEpoch) * slot)
}

// isInSyncCommittee reports whether a key is in the sync committee. It allows for a few slots
// without a message.
func (r *reimport) isInSyncCommittee(key string, slot time.Duration) bool {
	last, found := r.lastSync[key]
	return found && time.Since(last) < 8*slot
}

// take returns the key to import again now, or an empty string. It returns each choice only once.
func (r *reimport) take(slot time.Duration) string {
	now := time.Now()
	if r.key == "" || now.Before(r.from) {
		return ""
	}
	key := r.key
	r.key = ""
	if now.After(r.until) || r.isInSyncCommittee(key, slot) {
		return ""
	}
	return key
}

// importAgain removes one key from Teku and adds it again, if that workaround is due (see
// reimport). It does not list the client's keys between the two steps, so the key is never reported
// to the cluster as missing. If adding fails, the next round adds the key like any other missing
// key.
func (l *keyLoader) importAgain(ctx context.Context) (tried bool) {
	slot := l.slot()
	l.mu.Lock()
	key := l.reimport.take(slot)
	l.mu.Unlock()
	if key == "" || l.delaysImports || !sortedContains(l.settings.keys, key) {
		return false
	}
	err := l.keymanager.remove(ctx, []string{key})
	if err == nil {
		err = l.keymanager.add(ctx, []string{key})
	}
	if err != nil {
		l.reimportFault.set(l.log, fmt.Errorf("sync committee duties of added keys may be missed: %w", err))
		return true
	}
	l.reimportFault.set(l.log, nil)
	l.log.Info("key imported again, so that Teku schedules all duties", "key", key)
	l.settings.forceWrite(key)
	l.settings.check(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reimport.imported = time.Time{}
	l.reimport.key = ""
	return true
}
