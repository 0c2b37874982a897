package leanxmss

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// ErrFault is wrapped by errors about a result that a second computation contradicts.
var ErrFault = errors.New("this machine has computed a wrong result")

// Built is a key with its caches.
type Built struct {
	Key       Key
	XMSS, VRF *Cache
}

// Options control [Build]. The zero value uses all cores, and keeps no checkpoint.
type Options struct {
	// Workers is the number of goroutines that compute, or 0 for one on each core.
	Workers int
	// Checkpoint names a file of public data from which Build continues after any crash. Build
	// creates it. The caller deletes it once the key is stored.
	Checkpoint string
	// Progress is called in the caller's goroutine: first with the work that the checkpoint has,
	// and then up to a hundred times a second for each worker. It counts permutations.
	Progress func(done, total uint64)
}

// Build computes both trees of a key. It builds the VRF's twice, and checks samples of both with
// [CheckSamples]. If these disagree, it deletes the checkpoint and fails with [ErrFault].
func Build(ctx context.Context, seed *AccountSeed, size Size, options Options) (*Built, error) {
	b, err := newBuilder(seed, size, options, keccak.Fastest())
	if err != nil {
		return nil, err
	}
	return b.build(ctx)
}

// BuildTree computes one tree, without checks and without a checkpoint. It serves measurements: a
// key that will be registered needs [Build].
func BuildTree(ctx context.Context, seed *AccountSeed, tree Tree, size Size, workers int) (*Cache, error) {
	b, err := newBuilder(seed, size, Options{Workers: workers}, keccak.Fastest())
	if err != nil {
		return nil, err
	}
	p := &pass{cache: newCache(tree.shape(size))}
	if err := b.resume(p); err != nil {
		return nil, err
	}
	return p.cache, b.finish(ctx, p)
}

type builder struct {
	Options
	seed        *AccountSeed
	size        Size
	kernel      *keccak.Kernel
	done, total uint64
	// checkpoint is nil if none is kept.
	checkpoint *checkpoint
}

// pass is one computation of a tree.
type pass struct {
	cache *Cache
	// offset is where its records begin in the checkpoint.
	offset  int64
	missing []int
	root    []byte
}

// passes returns the computations of a key in their order. The VRF's come first, because they find
// a faulty machine after a small part of the time.
func passes(size Size) []*pass {
	var all []*pass
	offset := int64(checkpointHeaderLength)
	for _, tree := range []Tree{VRF, VRF, XMSS} {
		s := tree.shape(size)
		all = append(all, &pass{cache: newCache(s), offset: offset})
		offset += int64(s.units() * recordLength(s))
	}
	return all
}

func newBuilder(seed *AccountSeed, size Size, options Options, kernel *keccak.Kernel) (*builder, error) {
	if err := size.Check(); err != nil {
		return nil, err
	}
	if options.Progress == nil {
		options.Progress = func(uint64, uint64) {}
	}
	return &builder{Options: options, seed: seed, size: size, kernel: kernel}, nil
}

func (b *builder) build(ctx context.Context) (built *Built, err error) {
	parameter, err := b.seed.Parameter(b.size)
	if err != nil {
		return nil, err
	}
	if b.Checkpoint != "" {
		if b.checkpoint, err = openCheckpoint(b.Checkpoint, b.seed, parameter, b.size); err != nil {
			return nil, err
		}
		defer func() {
			if err = errors.Join(err, b.checkpoint.close(errors.Is(err, ErrFault))); err != nil {
				built = nil
			}
		}()
	}
	all := passes(b.size)
	for _, p := range all {
		if err := b.resume(p); err != nil {
			return nil, err
		}
	}
	b.Progress(b.done, b.total)
	slots, again, leaves := all[0], all[1], all[2]
	if err := b.finish(ctx, slots, again); err != nil {
		return nil, err
	}
	if !bytes.Equal(slots.cache.file, again.cache.file) || !bytes.Equal(slots.root, again.root) {
		return nil, fmt.Errorf("%w: two builds of the VRF tree differ: build the key on another machine", ErrFault)
	}
	if err := b.sample(ctx, slots); err != nil {
		return nil, err
	}
	if err := b.finish(ctx, leaves); err != nil {
		return nil, err
	}
	if err := b.sample(ctx, leaves); err != nil {
		return nil, err
	}
	key := Key{PublicKey: PublicKey(append(parameter[:], leaves.root...)), VRFRoot: VRFRoot(slots.root), Size: b.size}
	return &Built{Key: key, XMSS: leaves.cache, VRF: slots.cache}, nil
}

// resume takes from the checkpoint what it has, and notes the other units as missing.
func (b *builder) resume(p *pass) error {
	has := make([]bool, p.cache.units())
	if b.checkpoint != nil {
		if err := b.checkpoint.read(p, has); err != nil {
			return err
		}
	}
	b.total += p.cache.work()
	for unit, isDone := range has {
		if isDone {
			b.done += p.cache.unitWork()
		} else {
			p.missing = append(p.missing, unit)
		}
	}
	return nil
}

// finish computes the missing units and the root of each pass.
func (b *builder) finish(ctx context.Context, passes ...*pass) error {
	t, err := newTree(b.seed, passes[0].cache.shape, b.kernel)
	if err != nil {
		return err
	}
	defer t.zero()
	for _, p := range passes {
		err := t.compute(ctx, b.Workers, p.missing, func(unit int, nodes []byte) error {
			copy(p.cache.unit(unit), nodes)
			if b.checkpoint != nil {
				if err := b.checkpoint.write(p, unit, nodes); err != nil {
					return err
				}
			}
			b.done += t.unitWork()
			b.Progress(b.done, b.total)
			return nil
		})
		if err != nil {
			return err
		}
		upper, err := t.above(p.cache)
		if err != nil {
			return err
		}
		p.root = upper.top()
	}
	return nil
}

// sample checks samples of a tree, and its root, in plain Go.
func (b *builder) sample(ctx context.Context, p *pass) error {
	// A small key spends at most a tenth of its time on samples, unless one is already more.
	const unitsPerSample, maxSamples = 64, 32
	err := CheckSamples(ctx, b.seed, p.cache, min(maxSamples, p.cache.units()/unitsPerSample), b.Workers)
	if err == nil {
		var l *loaded
		if l, err = load(b.seed, p.cache.shape, p.root, p.cache, keccak.Portable); err == nil {
			l.zero()
		}
	}
	if errors.Is(err, ErrCache) {
		return fmt.Errorf("%w: the %s tree differs from what plain Go computes: build the key on another machine",
			ErrFault, p.cache.kind)
	}
	return err
}
