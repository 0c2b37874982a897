package seal

import (
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"errors"
	"fmt"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
)

// tpmTimeout bounds one use of a TPM, which takes several commands. The slowest command creates the
// primary key and takes up to a second.
const tpmTimeout = 10 * time.Second

// tpmKEK is a P-256 key that a TPM 2.0 derives from its owner seed and a fixed template, so
// that nothing is stored. The private key never leaves the TPM.
type tpmKEK struct {
	// device is the path of a device, or unix:PATH for the socket of a software TPM.
	device  string
	timeout time.Duration
	// busy is a lock. It is a channel so that a context can cancel the wait. Only one goroutine may
	// use the TPM at a time, because a TPM has memory for only a few keys.
	busy chan struct{}
}

func newTPM(device string) (KEK, error) {
	return tpmKEK{device: device, timeout: tpmTimeout, busy: make(chan struct{}, 1)}, nil
}

// loadedKey is the key while it is loaded in the TPM.
type loadedKey struct {
	tpm    transport.TPM
	handle tpm2.TPMHandle
	name   tpm2.TPM2BName // The TPM reports this name when it creates the key.
	public tpm2.TPMTPublic
	point  *ecdh.PublicKey
}

// withLoadedKey loads the key into the TPM, passes it to the callback, and then unloads the key.
func (t tpmKEK) withLoadedKey(ctx context.Context, use func(key *loadedKey) error) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	err := t.withLock(ctx, func() error {
		tpm, err := openTPM(ctx, t.device)
		if err != nil {
			return err
		}
		defer tpm.Close()
		key, err := loadPrimary(tpm)
		if err != nil {
			return err
		}
		defer func() { _, _ = tpm2.FlushContext{FlushHandle: key.handle}.Execute(tpm) }()
		return use(key)
	})
	switch {
	case err == nil, errors.Is(err, ErrOpen):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("%w tpm %s: timeout: %w: %w", ErrKEK, t.device, context.Cause(ctx), err)
	default:
		return fmt.Errorf("%w tpm %s: %w", ErrKEK, t.device, err)
	}
}

// withLock runs the callback while holding the lock on the TPM.
func (t tpmKEK) withLock(ctx context.Context, use func() error) error {
	select {
	case t.busy <- struct{}{}:
		defer func() { <-t.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// Check the context again, because the select can take the lock even if the context has already
	// ended.
	if err := ctx.Err(); err != nil {
		return err
	}
	return use()
}

// loadPrimary creates the primary key and checks that it matches the template.
func loadPrimary(tpm transport.TPM) (*loadedKey, error) {
	answer, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpmTemplate())}.Execute(tpm)
	if err != nil {
		return nil, fmt.Errorf("create primary key: %w", explainTPM(err))
	}
	key := &loadedKey{tpm: tpm, handle: answer.ObjectHandle, name: answer.Name}
	public, err := answer.OutPublic.Contents()
	if err == nil {
		key.public = *public
		key.point, err = pointOf(public)
	}
	if err != nil {
		_, _ = tpm2.FlushContext{FlushHandle: key.handle}.Execute(tpm)
		return nil, fmt.Errorf("primary key differs from its template: %w", err)
	}
	return key, nil
}

// explainTPM adds the cause or the remedy to the TPM errors that an operator can fix.
func explainTPM(err error) error {
	switch {
	case errors.Is(err, tpm2.TPMRCAuthFail), errors.Is(err, tpm2.TPMRCBadAuth):
		return fmt.Errorf("the owner hierarchy must not have a password: %w", err)
	case errors.Is(err, tpm2.TPMRCHierarchy):
		return fmt.Errorf("the owner hierarchy is disabled in the firmware: %w", err)
	case errors.Is(err, tpm2.TPMRCObjectMemory), errors.Is(err, tpm2.TPMRCSessionMemory):
		return fmt.Errorf(
			"the TPM has no free memory: use /dev/tpmrm0, which frees objects left by other programs: %w",
			err,
		)
	}
	return err
}

// Curve implements ecdh.KeyExchanger.
func (k *loadedKey) Curve() ecdh.Curve { return ecdh.P256() }

// PublicKey implements ecdh.KeyExchanger.
func (k *loadedKey) PublicKey() *ecdh.PublicKey { return k.point }

// ECDH implements ecdh.KeyExchanger. The TPM performs the key exchange. Its response is encrypted
// with a session key, so that the shared secret cannot be read on the bus.
func (k *loadedKey) ECDH(theirs *ecdh.PublicKey) ([]byte, error) {
	// The encoding is uncompressed: the byte 4, then x, then y.
	point := theirs.Bytes()
	if len(point) != 1+2*coordinateBytes {
		return nil, errors.New("not a point of P-256")
	}
	session := tpm2.HMAC(tpm2.TPMAlgSHA256, 16, tpm2.Salted(k.handle, k.public),
		tpm2.AESEncryption(128, tpm2.EncryptOut))
	answer, err := tpm2.ECDHZGen{
		KeyHandle: tpm2.AuthHandle{Handle: k.handle, Name: k.name, Auth: session},
		InPoint: tpm2.New2B(tpm2.TPMSECCPoint{
			X: tpm2.TPM2BECCParameter{Buffer: point[1 : 1+coordinateBytes]},
			Y: tpm2.TPM2BECCParameter{Buffer: point[1+coordinateBytes:]},
		}),
	}.Execute(k.tpm)
	if err != nil {
		return nil, fmt.Errorf("ECDH in the TPM: %w", explainTPM(err))
	}
	shared, err := answer.OutPoint.Contents()
	if err != nil {
		return nil, fmt.Errorf("ECDH in the TPM: %w", err)
	}
	x := make([]byte, coordinateBytes)
	if len(shared.X.Buffer) > coordinateBytes {
		return nil, errors.New("ECDH in the TPM: the result is a point on a different curve")
	}
	copy(x[coordinateBytes-len(shared.X.Buffer):], shared.X.Buffer)
	clear(shared.X.Buffer)
	return x, nil
}

// Check implements KEK.
func (t tpmKEK) Check(ctx context.Context) error {
	return t.withLoadedKey(ctx, func(*loadedKey) error { return nil })
}

// Identify implements KEK. The ID is the SHA-256 hash of the key's public area (TPMT_PUBLIC). The
// TPM derives its own name for the key from the same hash.
func (t tpmKEK) Identify(ctx context.Context, _ string) (identity Identity, err error) {
	err = t.withLoadedKey(ctx, func(key *loadedKey) error {
		identity = tpmIdentity(key.point)
		return nil
	})
	return identity, err
}

// Wrap implements KEK. It needs the TPM only to read the public key.
func (t tpmKEK) Wrap(ctx context.Context, clusterID string, plaintext, additional []byte) ([]byte, error) {
	identity, err := t.Identify(ctx, clusterID)
	if err != nil {
		return nil, err
	}
	return wrapForTPM(identity, plaintext, additional)
}

// Unwrap implements KEK.
func (t tpmKEK) Unwrap(ctx context.Context, _ string, wrapped, additional []byte) (plaintext []byte, err error) {
	if len(wrapped) < tpmWrapHeaderBytes || wrapped[0] != tpmWrapVersion {
		return nil, fmt.Errorf("wrapped for a TPM: %w", ErrOpen)
	}
	point := wrapped[1:tpmWrapHeaderBytes]
	sealed := wrapped[tpmWrapHeaderBytes:]
	// Reject an invalid point before it reaches the TPM.
	if _, err := ecdh.P256().NewPublicKey(point); err != nil {
		return nil, fmt.Errorf("wrapped for a TPM: %w: %w", ErrOpen, err)
	}
	err = t.withLoadedKey(ctx, func(key *loadedKey) error {
		private, err := hpke.NewDHKEMPrivateKey(key)
		if err != nil {
			return fmt.Errorf("HPKE: %w", err)
		}
		recipient, err := hpke.NewRecipient(point, private, hpke.HKDFSHA256(), hpke.AES256GCM(),
			tpmInfo(tpmIdentity(key.point).ID))
		if err != nil {
			return fmt.Errorf("HPKE: %w", err)
		}
		plaintext, err = recipient.Open(additional, sealed)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrOpen, err)
		}
		return nil
	})
	return plaintext, err
}
