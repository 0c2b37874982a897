package keystore

import (
	"context"
	"crypto/rand"
	"io"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Key is a secret key and its EIP-2334 path, which may be empty.
type Key struct {
	Secret *validator.SecretKey
	Path   string

	// public caches the public key of Secret. It is zero if it has not been computed.
	public validator.PublicKey
}

// publicKey returns the public key. It prefers the cached value, because computing the key is
// expensive.
func (k Key) publicKey() validator.PublicKey {
	if k.public == (validator.PublicKey{}) {
		return k.Secret.PublicKey()
	}
	return k.public
}

// Options configure encryption and writing. The zero value is valid.
type Options struct {
	// KDF defaults to PBKDF2.
	KDF KDF
	// Password defaults to a random password.
	Password Password
	// Workers is the number of keystores that are processed in parallel. The default is GOMAXPROCS,
	// but at most 4 with scrypt, which needs 256 MiB per derivation.
	Workers int
	// Progress is called after each key, never concurrently.
	Progress func(done int)
	// Ended are the keys of exited validators. They may stay in the folder, because validator
	// clients keep a list of their keystores and fail if one is missing. The exception is Prysm:
	// these keys are dropped when its wallet is rewritten.
	Ended []validator.PublicKey
	// Revoked are keys that must not sign. They are removed from the folder.
	Revoked []validator.PublicKey
	// AllowsNoKeys lets [Write] set up a folder for a pod that has no validator left.
	AllowsNoKeys bool
	// Rand defaults to crypto/rand.Reader.
	Rand io.Reader

	// fast is true if KDF was Fast. Only withPassword reads this field, so only a generated
	// password is ever used with so few rounds.
	fast bool
	// params are the KDF's parameters. Tests set cheaper ones.
	params *kdfParams
	// disk lets tests inject file system errors.
	disk disk
}

// maxScryptWorkers bounds the memory of parallel scrypt at 1 GiB.
const maxScryptWorkers = 4

// withDefaults sets defaults, except for the password.
func (o Options) withDefaults() (Options, error) {
	if o.KDF == Fast && o.Password.isSet() {
		return Options{}, errFastWithPassword
	}
	o.fast = o.KDF == Fast
	if o.KDF == "" || o.fast {
		o.KDF = PBKDF2
	}
	if o.params == nil {
		params, err := standardParams(o.KDF)
		if err != nil {
			return Options{}, err
		}
		o.params = &params
	}
	if o.Workers <= 0 {
		o.Workers = runtime.GOMAXPROCS(0)
		if o.KDF == Scrypt {
			o.Workers = min(o.Workers, maxScryptWorkers)
		}
	}
	if o.Progress == nil {
		o.Progress = func(int) {}
	}
	if o.Rand == nil {
		o.Rand = rand.Reader
	}
	if o.disk == nil {
		o.disk = realDisk{}
	}
	return o, nil
}

func (o Options) kdfModule() kdfModule { return kdfModule{Function: o.KDF, Params: *o.params} }

// withPassword generates a password if there is none.
func (o Options) withPassword() (Options, error) {
	if o.Password.isSet() {
		return o, nil
	}
	if o.fast {
		o.params = &kdfParams{DKLen: derivedLength, C: fastRounds, PRF: pseudorandom}
	}
	var err error
	o.Password, err = RandomPassword(o.Rand)
	return o, err
}

// EncryptAll encrypts keys with one password, and returns them in the same order. The keystores of
// one call share a random salt, so the expensive key derivation runs once. Each has its own random
// initialization vector, and the call fails if the counter ranges of two overlap.
//
// The error is ErrEmptyPassword if Options.Password is the zero value. It stops at the first
// error and when ctx ends.
func EncryptAll(ctx context.Context, keys []Key, options Options) ([]Keystore, error) {
	if !options.Password.isSet() {
		return nil, ErrEmptyPassword
	}
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return []Keystore{}, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	key, drawn, err := newEncryptionKey(options.Password, options.kdfModule(), options.Rand, len(keys))
	if err != nil {
		return nil, err
	}
	defer key.zero()
	keystores := make([]Keystore, len(keys))
	err = parallel(ctx, len(keys), options, func(i int) error {
		var err error
		keystores[i], err = key.encryptSecret(keys[i], drawn[i])
		return err
	})
	if err != nil {
		return nil, err
	}
	return keystores, nil
}

// parallel calls work for 0 to n-1, reports progress, and returns the first error.
func parallel(ctx context.Context, n int, options Options, work func(i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(options.Workers)
	var mu sync.Mutex
	done := 0
	for i := range n {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := work(i); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			done++
			options.Progress(done)
			return nil
		})
	}
	return group.Wait()
}
