//go:build integration

package seal

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/stretchr/testify/require"
)

// A root key can be wrapped for another machine with its TPM's public key. Only that TPM can unwrap
// it, also after a restart.
func TestWrapForAnotherTPM(t *testing.T) {
	t.Parallel()
	folder := shortDir(t)
	socket := filepath.Join(folder, "tpm")
	process := softTPM(t, folder, socket)
	kek := parsed(t, "tpm:unix:"+socket)
	identity := identityOf(t, kek)
	wrapped, err := WrapFor(identity, []byte("root"), []byte("place"))
	require.NoError(t, err)

	other, _ := newSoftTPM(t)
	require.NotEqual(t, identity.ID, identityOf(t, other).ID)
	_, err = other.Unwrap(t.Context(), testCluster, wrapped, []byte("place"))
	require.ErrorIs(t, err, ErrOpen, "another TPM")

	process.kill()
	_, err = kek.Unwrap(t.Context(), testCluster, wrapped, []byte("place"))
	require.ErrorIs(t, err, ErrKEK, "no TPM")
	require.NotErrorIs(t, err, ErrOpen)

	_ = os.Remove(socket)
	softTPM(t, folder, socket) // the machine was restarted
	require.Equal(t, identity, identityOf(t, kek))
	plain, err := kek.Unwrap(t.Context(), testCluster, wrapped, []byte("place"))
	require.NoError(t, err)
	require.Equal(t, "root", string(plain))
}

// The public key comes from another node. It must match our template, be on the curve, and have the
// approved ID.
func TestPublicPartsThatAreRefused(t *testing.T) {
	t.Parallel()
	point := func() *ecdh.PublicKey {
		key, err := ecdh.P256().GenerateKey(rand.Reader)
		require.NoError(t, err)
		return key.PublicKey()
	}
	good := tpmIdentity(point())
	_, err := WrapFor(good, []byte("root"), nil)
	require.NoError(t, err)
	spoilt := func(change func([]byte) []byte) Identity {
		return Identity{ID: good.ID, Public: change(bytes.Clone(good.Public))}
	}
	// A public area with one difference and a matching ID, which a forger can compute.
	forged := func(change func(*tpm2.TPMTPublic)) Identity {
		b := point().Bytes()
		public := tpmPublic(b[1:1+coordinateBytes], b[1+coordinateBytes:])
		change(&public)
		id, err := tpm2.ObjectName(&public)
		require.NoError(t, err)
		return Identity{ID: "tpm:" + hex.EncodeToString(id.Buffer[2:]), Public: tpm2.Marshal(public)}
	}
	for name, change := range map[string]func(*tpm2.TPMTPublic){
		"exportable": func(p *tpm2.TPMTPublic) { p.ObjectAttributes.FixedTPM = false },
		"no ECC":     func(p *tpm2.TPMTPublic) { *p = tpm2.RSASRKTemplate },
		"long":       func(p *tpm2.TPMTPublic) { *p = tpmPublic(make([]byte, 48), make([]byte, 48)) },
		"no point":   func(p *tpm2.TPMTPublic) { *p = tpmTemplate() },
	} {
		public := tpmPublic(good.Public[len(good.Public)-66:][:coordinateBytes],
			good.Public[len(good.Public)-coordinateBytes:])
		_, err := pointOf(&public)
		require.NoError(t, err)
		change(&public)
		_, err = pointOf(&public)
		require.Error(t, err, "a TPM answers with another key: %s", name)
	}
	for name, to := range map[string]Identity{
		"none":           {ID: good.ID},
		"other ID":       {ID: tpmIdentity(point()).ID, Public: good.Public},
		"other kind":     {ID: "file:0123456789abcdef", Public: good.Public},
		"cut":            spoilt(func(b []byte) []byte { return b[:len(b)-1] }),
		"extended":       spoilt(func(b []byte) []byte { return append(b, 0) }),
		"not on curve":   spoilt(func(b []byte) []byte { b[len(b)-1] ^= 1; return b }),
		"no point":       spoilt(func(b []byte) []byte { clear(b[len(b)-coordinateBytes:]); return b }),
		"exportable":     forged(func(p *tpm2.TPMTPublic) { p.ObjectAttributes.FixedTPM = false }),
		"brought along":  forged(func(p *tpm2.TPMTPublic) { p.ObjectAttributes.SensitiveDataOrigin = false }),
		"signs too":      forged(func(p *tpm2.TPMTPublic) { p.ObjectAttributes.SignEncrypt = true }),
		"another's lock": forged(func(p *tpm2.TPMTPublic) { p.AuthPolicy.Buffer = make([]byte, 32) }),
		"weak name":      forged(func(p *tpm2.TPMTPublic) { p.NameAlg = tpm2.TPMAlgSHA1 }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := WrapFor(to, []byte("root"), nil)
			require.ErrorIs(t, err, ErrKEK)
		})
	}
}

// The ID is the TPM's own name of the key, which other tools show too.
func TestTPMKeyIDIsItsName(t *testing.T) {
	t.Parallel()
	kek, _ := newSoftTPM(t)
	var name []byte
	require.NoError(t, kek.(tpmKEK).withLoadedKey(t.Context(), func(key *loadedKey) error {
		name = bytes.Clone(key.name.Buffer)
		return nil
	}))
	require.Equal(t, identityOf(t, kek).ID, "tpm:"+hex.EncodeToString(name[2:]))
}

// A TPM that is missing, stopped, hangs or uses another protocol causes a clear error in time.
func TestTPMsThatDoNotAnswer(t *testing.T) {
	t.Parallel()
	kek, process := newSoftTPM(t)
	identity := identityOf(t, kek)
	wrapped, err := WrapFor(identity, []byte("root"), nil)
	require.NoError(t, err)

	process.signal(syscall.SIGSTOP)
	hung := kek.(tpmKEK)
	hung.timeout = 50 * time.Millisecond
	_, err = hung.Unwrap(t.Context(), testCluster, wrapped, nil)
	require.ErrorIs(t, err, ErrKEK)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	_, err = kek.Unwrap(ctx, testCluster, wrapped, nil)
	require.ErrorIs(t, err, context.Canceled, "the caller gave up")
	process.signal(syscall.SIGCONT)
	_, err = kek.Unwrap(t.Context(), testCluster, wrapped, nil)
	require.NoError(t, err, "it answers again")

	missing := filepath.Join(t.TempDir(), "none")
	for name, device := range map[string]string{"device": missing, "socket": "unix:" + missing} {
		_, err = parsed(t, "tpm:"+device).Identify(t.Context(), testCluster)
		require.ErrorIs(t, err, ErrKEK, name)
		require.ErrorIs(t, err, os.ErrNotExist, name)
	}
	require.ErrorIs(t, parsed(t, "tpm:"+kekFile(t, "x", 0o600)).Check(t.Context()), ErrKEK, "a file")
	require.ErrorIs(t, parsed(t, "tpm:/dev/null").Check(t.Context()), ErrKEK, "another device")
	require.ErrorIs(t, parsed(t, "tpm:unix:"+startPlugin(t).socket()).Check(t.Context()), ErrKEK, "another service")
}

// Repeated use leaves no keys in the TPM, which has room for three.
func TestTPMKeepsNoObjects(t *testing.T) {
	t.Parallel()
	kek, _ := newSoftTPM(t)
	wrapped, err := kek.Wrap(t.Context(), testCluster, []byte("root"), nil)
	require.NoError(t, err)
	for range 10 {
		_, err = kek.Unwrap(t.Context(), testCluster, wrapped, nil)
		require.NoError(t, err)
		_, err = kek.Unwrap(t.Context(), testCluster, wrapped, []byte("elsewhere"))
		require.ErrorIs(t, err, ErrOpen)
	}
	require.NoError(t, kek.(tpmKEK).withLoadedKey(t.Context(), func(key *loadedKey) error {
		for _, class := range []uint32{uint32(tpm2.TPMHTTransient) << 24, uint32(tpm2.TPMHTHMACSession) << 24} {
			loaded, err := tpm2.GetCapability{
				Capability:    tpm2.TPMCapHandles,
				Property:      class,
				PropertyCount: 10,
			}.Execute(key.tpm)
			require.NoError(t, err)
			handles, err := loaded.CapabilityData.Data.Handles()
			require.NoError(t, err)
			own := 0
			if class == uint32(tpm2.TPMHTTransient)<<24 {
				own = 1
			}
			require.Len(t, handles.Handle, own)
		}
		return nil
	}))
}

// An owner hierarchy with a password is not supported, and the error says so.
func TestTPMWithAnOwnersPassword(t *testing.T) {
	t.Parallel()
	kek, _ := newSoftTPM(t)
	require.NoError(t, kek.(tpmKEK).withLoadedKey(t.Context(), func(key *loadedKey) error {
		_, err := tpm2.HierarchyChangeAuth{
			AuthHandle: tpm2.TPMRHOwner,
			NewAuth:    tpm2.TPM2BAuth{Buffer: []byte("secret")},
		}.Execute(key.tpm)
		return err
	}))
	_, err := kek.Identify(t.Context(), testCluster)
	require.ErrorIs(t, err, ErrKEK)
	require.ErrorContains(t, err, "owner hierarchy must not have a password")
}

// softTPM starts swtpm with this state folder. With the same folder, it is the same TPM.
func softTPM(t testing.TB, state, socket string) *process {
	t.Helper()
	swtpm, err := exec.LookPath("swtpm")
	require.NoError(t, err, "the tests of TPMs need swtpm: scripts/apt-install swtpm swtpm")
	return start(t, socket, exec.Command(swtpm, "socket", "--tpm2", "--tpmstate", "dir="+state,
		"--server", "type=unixio,path="+socket, "--flags", "not-need-init,startup-clear"))
}

// newSoftTPM starts swtpm with a new state.
func newSoftTPM(t testing.TB) (KEK, *process) {
	t.Helper()
	folder := shortDir(t)
	socket := filepath.Join(folder, "tpm")
	return parsed(t, "tpm:unix:"+socket), softTPM(t, folder, socket)
}

// A leader that removes its only key becomes sealed, like other members.
func TestLeaderThatRemovesItsOwnKey(t *testing.T) {
	t.Parallel()
	own := kekOf(t, keyOf("a"))
	tpm, _ := newSoftTPM(t)
	s, v := newSolo(t, own)
	s.announce("n2-b", tpm)
	require.NoError(t, v.Add(t.Context(), s, Requester{}, idOf(t, tpm), false))
	require.NoError(t, v.Remove(t.Context(), s, Requester{}, idOf(t, own), true))
	require.ErrorIs(t, v.Open(t.Context(), s.View()), ErrNotWrapped)
	_, usable := v.Usable(s.View())
	require.False(t, usable)
	intact(t, s.View(), NewSealer(nil, tpm))
}

func everyKind(t testing.TB) map[string]usableKey {
	t.Helper()
	kinds := kindsWithoutTPM(t)
	tpm, _ := newSoftTPM(t)
	kinds["tpm"] = usableKey{tpm, "nothing to leak"}
	return kinds
}

func TestContractOfTPM(t *testing.T) {
	t.Parallel()
	requireContract(t, "tpm", everyKind(t)["tpm"])
}

func TestTPMIsNoKMSPlugin(t *testing.T) {
	t.Parallel()
	tpm, _ := newSoftTPM(t)
	wrong := parsed(t, "kms:"+tpm.(tpmKEK).device[:5]+"//"+tpm.(tpmKEK).device[5:]).(kmsKEK)
	wrong.timeout = 200 * time.Millisecond
	require.ErrorIs(t, wrong.Check(t.Context()), ErrKEK, "another service behind the socket")
}

// One keyring for all kinds of keys: each can open it alone. For a TPM that is added later, the
// root key is wrapped with its public key.
func TestKeyringOfAllKinds(t *testing.T) {
	t.Parallel()
	kinds := everyKind(t)
	keks := make([]KEK, 0, len(kinds))
	for _, c := range kinds {
		keks = append(keks, c.kek)
	}
	encoded, err := NewKeyring(t.Context(), testCluster, keks...)
	require.NoError(t, err)
	late, _ := newSoftTPM(t)
	_, err = decryptKeyring(t.Context(), testCluster, encoded, []KEK{late})
	require.ErrorIs(t, err, ErrNotWrapped)
	first, err := decryptKeyring(t.Context(), testCluster, encoded, keks[:1])
	require.NoError(t, err)
	require.NoError(t, first.wrapWithPublicKey(identityOf(t, late)))
	extended, err := first.encode()
	require.NoError(t, err)
	for _, kek := range append(keks, late) {
		r, err := decryptKeyring(t.Context(), testCluster, extended, []KEK{kek})
		require.NoError(t, err)
		require.Equal(t, first.root, r.root)
		_, err = decryptKeyring(t.Context(), "facade", extended, []KEK{kek})
		require.Error(t, err, "another cluster")
	}
}

// BenchmarkUnwrapOfEveryKind measures each kind: go test -tags integration -bench OfEveryKind.
func BenchmarkUnwrapOfEveryKind(b *testing.B) {
	for kind, c := range everyKind(b) {
		wrapped, err := c.kek.Wrap(b.Context(), testCluster, randomKey(), nil)
		require.NoError(b, err)
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				_, err := c.kek.Unwrap(b.Context(), testCluster, wrapped, nil)
				require.NoError(b, err)
			}
		})
	}
	b.Run("passphrase anew", func(b *testing.B) {
		path := kekFile(b, testPhrase, 0o600)
		for b.Loop() {
			_, err := parsed(b, "passphrase:"+path).Identify(b.Context(), testCluster)
			require.NoError(b, err)
		}
	})
}
