package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

const (
	firstVersion = 1
	// versionBytes is the length of the big-endian data key version with which every ciphertext
	// begins.
	versionBytes = 4
	// maxReencrypted is the maximum number of ciphertexts in one Reseal command.
	maxReencrypted = 512
	// maxKeyring is the maximum length of the keyring, in bytes.
	maxKeyring = 256 << 10
)

// DataKeyVersion returns the version of the data key that encrypted a ciphertext, or 0 if the
// ciphertext is too short.
func DataKeyVersion(sealed []byte) uint32 {
	if len(sealed) < versionBytes {
		return 0
	}
	return binary.BigEndian.Uint32(sealed)
}

func hasCiphertext(k *fsmpb.Key) bool { return len(k.GetSealed()) > 0 }

// checkCiphertext refuses a ciphertext that was encrypted with an outdated or unknown data key.
// While the cluster has no keyring, every data key version is accepted.
//
// The data key must be in the keyring, so that the cluster can decrypt the ciphertext. It must not
// predate the last removal of a key-encryption key, because the removed key could still decrypt it.
// The ciphertext must not predate the last restore, because the restored keyring may have a
// different data key with the same version.
func (w sealTxn) checkCiphertext(sealed []byte) *Refusal {
	if refusal := w.checkKeyringRestore(StaleSeal); refusal != nil {
		return refusal
	}
	version := DataKeyVersion(sealed)
	s := w.meta.GetSeal()
	oldest := max(s.GetOldestVersion(), s.GetNewestRemoval())
	keyIsKept := version >= oldest && version <= s.GetCurrentVersion()
	if w.secret(SecretKeyring) == nil || keyIsKept {
		return nil
	}
	return refuseCiphertextVersionOutdated(version, oldest, s.GetCurrentVersion())
}

// checkKeyringRestore refuses ciphertexts and keyrings that were made before a restore.
func (w sealTxn) checkKeyringRestore(code Code) *Refusal {
	createdAtRestore := w.cmd.GetKeyringRestore()
	lastRestore := w.meta.GetRestore().GetNumber()
	if createdAtRestore == lastRestore {
		return nil
	}
	refusal := refuseKeyringRestored(createdAtRestore, lastRestore)
	refusal.Code = code
	return refusal
}

// sealState returns the counters of the data keys, and creates them if necessary.
func (w sealTxn) sealState() *fsmpb.SealState {
	if w.meta.GetSeal() == nil {
		w.meta.Seal = &fsmpb.SealState{}
	}
	return w.meta.GetSeal()
}

// countCiphertext updates the number of ciphertexts per data key version when one ciphertext (old)
// is replaced by another (sealed). Either may be nil.
func (w sealTxn) countCiphertext(old, sealed []byte) {
	if bytes.Equal(old, sealed) {
		return
	}
	if len(old) > 0 {
		versionUse(w.sealState(), DataKeyVersion(old)).Records--
	}
	if len(sealed) > 0 {
		t := versionUse(w.sealState(), DataKeyVersion(sealed))
		t.Records++
		t.Uses++
	}
}

// versionUse returns the counters of a data key version, and adds them if they are missing.
func versionUse(s *fsmpb.SealState, version uint32) *fsmpb.DataKeyUse {
	i, found := slices.BinarySearchFunc(s.GetVersions(), version, func(t *fsmpb.DataKeyUse, version uint32) int {
		return int(t.GetVersion()) - int(version)
	})
	if !found {
		s.Versions = slices.Insert(s.GetVersions(), i, &fsmpb.DataKeyUse{Version: version})
	}
	return s.GetVersions()[i]
}

// countAllCiphertexts counts the ciphertexts per data key version. It is needed for snapshots from
// older program versions, which did not store these counts.
func countAllCiphertexts(txn *memdb.Txn) {
	meta := rowByID(txn, tableMeta, []byte{0})
	if meta.GetSeal() != nil || rowByID(txn, tableSecrets, []byte(SecretKeyring)) == nil {
		return
	}
	meta = proto.CloneOf(meta)
	meta.Seal = &fsmpb.SealState{Revision: 1, CurrentVersion: firstVersion, OldestVersion: firstVersion}
	for sealed := range allCiphertexts(txn) {
		t := versionUse(meta.GetSeal(), DataKeyVersion(sealed))
		t.Records++
		t.Uses++
	}
	mustInsert(txn, tableMeta, meta)
}

// allCiphertexts iterates over everything that data keys encrypt.
func allCiphertexts(txn *memdb.Txn) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if s := rowByID(txn, tableSecrets, []byte(SecretSeed)); s != nil && !yield(s.GetSealed()) {
			return
		}
		for k := range rows(txn, tableKeys, indexDataKeyVersion) {
			if !yield(k.GetSealed()) {
				return
			}
		}
		for k := range rows(txn, tablePQKeys, indexDataKeyVersion) {
			if !yield(k.GetSealed()) {
				return
			}
		}
		for o := range rows(txn, tableObjects, indexDataKeyVersion) {
			if !yield(ciphertextOf(o)) {
				return
			}
		}
	}
}

// useDataKey makes this data key version the current one, which encrypts all new secrets.
func (w sealTxn) useDataKey(version uint32) {
	s := w.sealState()
	s.Revision++
	s.CurrentVersion = version
	s.SinceMs = w.meta.GetClusterTimeMs()
	s.SinceWallMs = w.cmd.GetWallMs()
}

// keyringChanges has the action of the audit record for each change of the keyring.
var keyringChanges = map[fsmpb.UpdateKeyring_Change]auditaction.Action{
	fsmpb.UpdateKeyring_CHANGE_ROTATE: auditaction.KeyringRotate,
	fsmpb.UpdateKeyring_CHANGE_ADD:    auditaction.KeyringAdd,
	fsmpb.UpdateKeyring_CHANGE_REMOVE: auditaction.KeyringRemove,
	fsmpb.UpdateKeyring_CHANGE_REWRAP: auditaction.KeyringRewrap,
	fsmpb.UpdateKeyring_CHANGE_PRUNE:  auditaction.KeyringPrune,
}

// updateKeyring replaces the keyring. The new keyring must be derived from the current one, and
// versions can only grow. A data key cannot be dropped while it is in use, because the secrets that
// it encrypts would become unreadable.
func (w sealTxn) updateKeyring(c *fsmpb.UpdateKeyring) Result {
	if refusal := w.checkKeyringRestore(StaleKeyring); refusal != nil {
		return Result{Refusal: refusal}
	}
	s := w.meta.GetSeal()
	action, known := keyringChanges[c.GetChange()]
	oldest := w.oldestInUse()
	switch {
	case len(c.GetSealed()) == 0, len(c.GetSealed()) > maxKeyring, !known:
		return Result{Refusal: refuseKeyringChangeInvalid(len(c.GetSealed()), c.GetChange())}
	case w.secret(SecretKeyring) == nil:
		return Result{Refusal: refuseKeyringMissing()}
	case c.GetRevision() != s.GetRevision():
		return Result{Refusal: refuseKeyringOutdated(c.GetRevision(), s.GetRevision())}
	case c.GetCurrentVersion() != s.GetCurrentVersion() && c.GetCurrentVersion() != s.GetCurrentVersion()+1,
		c.GetOldestVersion() < s.GetOldestVersion(), c.GetOldestVersion() > c.GetCurrentVersion():
		return Result{
			Refusal: refuseKeyringVersionsInvalid(c.GetOldestVersion(), c.GetCurrentVersion(),
				s.GetOldestVersion(), s.GetCurrentVersion()),
		}
	case c.GetOldestVersion() > oldest:
		return Result{Refusal: refuseDataKeyInUse(oldest)}
	}
	mustInsert(w.txn, tableSecrets, &fsmpb.Secret{Name: SecretKeyring, Sealed: c.GetSealed()})
	if c.GetCurrentVersion() != s.GetCurrentVersion() {
		w.useDataKey(c.GetCurrentVersion())
	} else {
		s.Revision++
	}
	s.OldestVersion = c.GetOldestVersion()
	if c.GetChange() == fsmpb.UpdateKeyring_CHANGE_REMOVE {
		s.NewestRemoval = c.GetCurrentVersion()
	}
	s.Versions = slices.DeleteFunc(s.GetVersions(), func(t *fsmpb.DataKeyUse) bool {
		return t.GetVersion() < s.GetOldestVersion()
	})
	w.restores().settleRemovedKEK(c)
	w.record(action, SecretKeyring, c.GetKey())
	return Result{}
}

// oldestInUse returns the lowest data key version that has a ciphertext, or the current version if
// none has.
func (w sealTxn) oldestInUse() uint32 {
	for _, t := range w.meta.GetSeal().GetVersions() {
		if t.GetRecords() > 0 {
			return t.GetVersion()
		}
	}
	return w.meta.GetSeal().GetCurrentVersion()
}

// Resealed is the result of a Reseal command, which stores re-encrypted secrets. It counts the
// ciphertexts that were replaced.
type Resealed int

// storeReencrypted stores secrets that the leader has re-encrypted with the current data key. It
// skips a secret whose ciphertext has changed since the leader read it, so repeating the command is
// safe.
func (w sealTxn) storeReencrypted(c *fsmpb.Reseal) Result {
	if n := len(c.GetRecords()); n == 0 || n > maxReencrypted {
		return Result{Refusal: refuseCiphertextCountInvalid(n, maxReencrypted)}
	}
	if refusal := w.checkKeyringRestore(StaleSeal); refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, r := range c.GetRecords() {
		if DataKeyVersion(r.GetSealed()) != w.meta.GetSeal().GetCurrentVersion() || w.secret(SecretKeyring) == nil {
			return Result{Refusal: refuseCiphertextVersionNotCurrent(DataKeyVersion(r.GetSealed()),
				w.meta.GetSeal().GetCurrentVersion())}
		}
		if len(r.GetPubkey())+len(r.GetPqParameter()) > 0 && len(r.GetSealed()) > maxEncryptedKeyBytes {
			return Result{Refusal: refuseCiphertextInvalid(len(r.GetSealed()))}
		}
	}
	done := 0
	for _, r := range c.GetRecords() {
		if w.storeReencryptedSecret(r) {
			done++
		}
	}
	if done > 0 {
		w.record(auditaction.KeyringReseal, SecretKeyring,
			fmt.Sprintf("%d under term %d", done, w.meta.GetSeal().GetCurrentVersion()))
	}
	return Result{Value: Resealed(done)}
}

func (w sealTxn) storeReencryptedSecret(r *fsmpb.Resealed) bool {
	same := func(old []byte) bool {
		sum := sha256.Sum256(old)
		return len(old) > 0 && bytes.Equal(sum[:], r.GetOldSha256())
	}
	if r.GetSecret() == SecretSeed {
		old := w.secret(SecretSeed)
		if !same(old.GetSealed()) {
			return false
		}
		w.putSecret(&fsmpb.Secret{Name: SecretSeed, Sealed: r.GetSealed(), Fingerprint: old.GetFingerprint()})
		return true
	}
	if r.GetProvider() != "" {
		return w.clouds().storeReencryptedProvider(r, same)
	}
	if r.GetKubernetesCluster() != "" || r.GetCloud() != "" {
		return w.storeReencryptedObject(r, same)
	}
	if len(r.GetPqParameter()) > 0 {
		return w.storeReencryptedSeed(r, same)
	}
	old := w.key(r.GetPubkey())
	if !same(old.GetSealed()) {
		return false
	}
	k := copyKey(old)
	k.Sealed = r.GetSealed()
	w.putKey(k)
	return true
}

// storeReencryptedSeed replaces the ciphertext of a post-quantum key's account seed.
func (w sealTxn) storeReencryptedSeed(r *fsmpb.Resealed, same func([]byte) bool) bool {
	old := w.view().PQKey(r.GetPqParameter())
	if !same(old.GetSealed()) {
		return false
	}
	k := proto.CloneOf(old)
	k.Sealed = r.GetSealed()
	w.pq().putPQKey(k)
	return true
}

// storeReencryptedObject replaces the ciphertext of a Kubernetes cluster or a logical cloud.
func (w sealTxn) storeReencryptedObject(r *fsmpb.Resealed, same func([]byte) bool) bool {
	kind := kindCluster
	names := r.GetKubernetesCluster()
	if names == "" {
		kind = kindCloud
		names = r.GetCloud()
	}
	parent, name, _ := strings.Cut(names, "/")
	old := w.clouds().object(kind, parent, name)
	if cloud, generation, ofUser := strings.Cut(name, "/"); ofUser {
		old = w.clouds().object(kindUserKey, parent, cloud, generation)
	}
	if old == nil || !same(ciphertextOf(old)) {
		return false
	}
	o := proto.CloneOf(old)
	switch {
	case o.GetCluster() != nil:
		o.GetCluster().Sealed = r.GetSealed()
	case o.GetUserKey() != nil:
		o.GetUserKey().Key.Sealed = r.GetSealed()
	default:
		o.GetCloud().Key.Sealed = r.GetSealed()
	}
	w.clouds().putObject(o)
	return true
}

// EncryptedBelow iterates over the imported keys that are encrypted with a data key older than the
// given version. The oldest data key comes first.
func (v *View) EncryptedBelow(version uint32) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for k := range rows(v.txn, tableKeys, indexDataKeyVersion) {
			if DataKeyVersion(k.GetSealed()) >= version || !yield(k) {
				return
			}
		}
	}
}

// PQKeysEncryptedBelow is [View.EncryptedBelow] for the imported seeds of post-quantum keys.
func (v *View) PQKeysEncryptedBelow(version uint32) iter.Seq[*fsmpb.PQKey] {
	return func(yield func(*fsmpb.PQKey) bool) {
		for k := range rows(v.txn, tablePQKeys, indexDataKeyVersion) {
			if DataKeyVersion(k.GetSealed()) >= version || !yield(k) {
				return
			}
		}
	}
}

// checkCiphertexts checks the number of ciphertexts per data key version.
func (c *invariantChecker) checkCiphertexts() {
	s := c.meta.GetSeal()
	count := make(map[uint32]uint64)
	for sealed := range allCiphertexts(c.view.txn) {
		version := DataKeyVersion(sealed)
		count[version]++
		if c.view.Secret(SecretKeyring) != nil && (version < s.GetOldestVersion() || version > s.GetCurrentVersion()) {
			c.failf("a ciphertext is under version %d, the keyring has %d to %d",
				version, s.GetOldestVersion(), s.GetCurrentVersion())
		}
	}
	for _, t := range s.GetVersions() {
		if t.GetRecords() != count[t.GetVersion()] || t.GetUses() < t.GetRecords() {
			c.failf("version %d counts %d ciphertexts of %d uses, there are %d",
				t.GetVersion(), t.GetRecords(), t.GetUses(), count[t.GetVersion()])
		}
		delete(count, t.GetVersion())
	}
	for version, n := range count {
		c.failf("%d ciphertexts are under version %d, which nobody counts", n, version)
	}
}

// These are the names of the encrypted secrets.
const (
	SecretKeyring = "keyring"
	SecretSeed    = "seed"
)

func (w sealTxn) secret(name string) *fsmpb.Secret {
	return rowByID(w.txn, tableSecrets, []byte(name))
}

// putSecret stores an encrypted secret, and updates the count of ciphertexts per data key version.
func (w sealTxn) putSecret(s *fsmpb.Secret) {
	w.countCiphertext(w.secret(s.GetName()).GetSealed(), s.GetSealed())
	mustInsert(w.txn, tableSecrets, s)
}

// installKeyring stores the first keyring. All later keyrings are derived from it.
func (w sealTxn) installKeyring(c *fsmpb.InstallKeyring) Result {
	if n := len(c.GetSealed()); n == 0 || n > maxKeyring {
		return Result{Refusal: refuseKeyringInvalid(n)}
	}
	if refusal := w.checkKeyringRestore(StaleKeyring); refusal != nil {
		return Result{Refusal: refusal}
	}
	if w.secret(SecretKeyring) != nil {
		return Result{Refusal: refuseKeyringExists()}
	}
	for range allCiphertexts(w.txn) {
		return Result{Refusal: refuseKeyringTooNew()}
	}
	mustInsert(w.txn, tableSecrets, &fsmpb.Secret{Name: SecretKeyring, Sealed: c.GetSealed()})
	w.useDataKey(firstVersion)
	w.meta.Seal.OldestVersion = firstVersion
	w.record(auditaction.KeyringInstall, SecretKeyring, "")
	return Result{}
}

// installSeed stores the seed. Repeating it with the same fingerprint changes nothing. A different
// seed is refused, because keys were derived from the existing one.
func (w sealTxn) installSeed(c *fsmpb.InstallSeed) Result {
	if len(c.GetSealed()) == 0 || c.GetFingerprint() == "" {
		return Result{Refusal: refuseSeedInvalid()}
	}
	if old := w.secret(SecretSeed); old != nil {
		if old.GetFingerprint() == c.GetFingerprint() {
			return Result{}
		}
		return Result{Refusal: refuseSeedDiffers(old.GetFingerprint())}
	}
	if r := w.checkCiphertext(c.GetSealed()); r != nil {
		return Result{Refusal: r}
	}
	w.putSecret(&fsmpb.Secret{
		Name: SecretSeed, Sealed: c.GetSealed(), Fingerprint: c.GetFingerprint(),
	})
	if w.follows(givenSeedsMayHaveOffers) && !c.GetGenerated() {
		w.pools().mutableOffers().Unknown = true
	}
	w.record(auditaction.SeedInstall, SecretSeed, c.GetFingerprint())
	return Result{}
}
