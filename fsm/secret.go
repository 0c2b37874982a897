package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Names of the encrypted secrets.
const (
	SecretKeyring = "keyring"
	SecretSeed    = "seed"
)

func (w *entryTxn) secret(name string) *fsmpb.Secret {
	return first[*fsmpb.Secret](w.txn, tableSecrets, []byte(name))
}

// putSecret stores a secret under a data key, and counts it.
func (w *entryTxn) putSecret(s *fsmpb.Secret) {
	w.countCiphertext(w.secret(s.GetName()).GetSealed(), s.GetSealed())
	mustInsert(w.txn, tableSecrets, s)
}

// installKeyring stores the first keyring. All later ones are made from it.
func (w *entryTxn) installKeyring(c *fsmpb.InstallKeyring) Result {
	if n := len(c.GetSealed()); n == 0 || n > maxKeyring {
		return Result{Refusal: refuseKeyringInvalid(n)}
	}
	if no := w.checkKeyringRestore(StaleKeyring); no != nil {
		return Result{Refusal: no}
	}
	if w.secret(SecretKeyring) != nil {
		return Result{Refusal: refuseKeyringExists()}
	}
	for range allCiphertexts(w.txn) {
		return Result{Refusal: refuseKeyringTooNew()}
	}
	mustInsert(w.txn, tableSecrets, &fsmpb.Secret{Name: SecretKeyring, Sealed: c.GetSealed()})
	w.useDataKey(firstTerm)
	w.meta.Seal.OldestTerm = firstTerm
	w.record("keyring.install", SecretKeyring, "")
	return Result{}
}

// installSeed stores the seed. Repeating it with the same fingerprint changes nothing. Another
// seed is refused, because keys were derived from the first.
func (w *entryTxn) installSeed(c *fsmpb.InstallSeed) Result {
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
	w.record("seed.install", SecretSeed, c.GetFingerprint())
	return Result{}
}
