package leanxmss

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// resume builds a key, and returns the work that the checkpoint had and the whole work.
func resume(t *testing.T, seed *AccountSeed, name string) (built *Built, had, total uint64) {
	t.Helper()
	var reported []uint64
	progress := func(done, all uint64) { reported, total = append(reported, done), all }
	built, err := Build(t.Context(), seed, smallSize, Options{Checkpoint: name, Progress: progress})
	require.NoError(t, err)
	require.True(t, slices.IsSorted(reported))
	require.Equal(t, total, reported[len(reported)-1])
	return built, reported[0], total
}

func TestBuildContinuesWhereItWasCanceled(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "checkpoint")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var reached uint64
	var onDisk []byte
	_, err := Build(ctx, testSeed(t), smallSize, Options{Checkpoint: name, Progress: func(done, _ uint64) {
		reached = done
		if done > 0 {
			onDisk, _ = os.ReadFile(name)
			cancel()
		}
	}})
	require.ErrorIs(t, err, context.Canceled)
	// A kill leaves the file as it was when the progress was reported.
	require.NoError(t, os.WriteFile(name, onDisk, 0o600))

	built, had, total := resume(t, testSeed(t), name)
	assert.Equal(t, reached, had)
	assert.Less(t, had, total)
	assert.Equal(t, buildWith(t, keccak.Fastest(), smallSize), built)
	_, had, _ = resume(t, testSeed(t), name)
	assert.Equal(t, total, had)
}

func TestCancellationEndsAFullBuild(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := Build(ctx, testSeed(t), FullSize(), Options{Workers: 2, Progress: func(done, total uint64) {
		assert.InEpsilon(t, 1<<40, total, 0.1)
		if done > 0 {
			cancel()
		}
	}})
	require.ErrorIs(t, err, context.Canceled)
}

func TestDamagedCheckpointOnlyCostsTime(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "checkpoint")
	want, _, total := resume(t, testSeed(t), name)
	whole, err := os.ReadFile(name)
	require.NoError(t, err)
	slots, leaves := VRF.shape(smallSize).work(), XMSS.shape(smallSize).work()
	flipped := slices.Clone(whole)
	flipped[checkpointHeaderLength] ^= 1
	// The second build of the VRF tree must not be a copy of the first.
	copied, second := slices.Clone(whole), passes(smallSize)[1].offset
	copy(copied[second:], whole[checkpointHeaderLength:second])
	for i, c := range []struct {
		content []byte
		lost    uint64
	}{
		{nil, total},
		{whole[:9], total},
		{make([]byte, checkpointHeaderLength), total},
		{whole[:len(whole)-1], leaves},
		{flipped, slots},
		{copied, slots},
	} {
		require.NoError(t, os.WriteFile(name, c.content, 0o600))
		built, had, _ := resume(t, testSeed(t), name)
		assert.Equal(t, want, built, i)
		assert.Equal(t, c.lost, total-had, i)
	}
}

func TestCheckpointCannotBeForgedWithoutTheSeed(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "checkpoint")
	other, err := AccountSeedFromBytes(make([]byte, SeedLength))
	require.NoError(t, err)
	plant(t, name, other, 0, 1, 2)
	_, had, _ := resume(t, testSeed(t), name)
	assert.Zero(t, had)
}

// plant writes the checkpoint of testSeed with wrong nodes for some passes, and tags from this
// seed.
func plant(t *testing.T, name string, seed *AccountSeed, wrong ...int) {
	t.Helper()
	parameter, err := testSeed(t).Parameter(smallSize)
	require.NoError(t, err)
	c, err := openCheckpoint(name, seed, parameter, smallSize)
	require.NoError(t, err)
	for _, i := range wrong {
		p := passes(smallSize)[i]
		require.NoError(t, c.write(p, 0, p.cache.unit(0)))
	}
	require.NoError(t, c.close(false))
}

func TestFaultFailsTheBuildAndDeletesItsCheckpoint(t *testing.T) {
	t.Parallel()
	for want, wrong := range map[string][]int{
		"two builds of the VRF tree differ":                 {1},
		"the VRF tree differs from what plain Go computes":  {0, 1},
		"the XMSS tree differs from what plain Go computes": {2},
	} {
		name := filepath.Join(t.TempDir(), "checkpoint")
		plant(t, name, testSeed(t), wrong...)
		_, err := Build(t.Context(), testSeed(t), smallSize, Options{Checkpoint: name})
		require.ErrorIs(t, err, ErrFault)
		require.ErrorContains(t, err, want)
		assert.NoFileExists(t, name)
	}
}

func TestWrongRootIsAFault(t *testing.T) {
	t.Parallel()
	built := buildWith(t, keccak.Fastest(), smallSize)
	b, err := newBuilder(testSeed(t), smallSize, Options{}, keccak.Fastest())
	require.NoError(t, err)
	require.ErrorIs(t, b.sample(t.Context(), &pass{cache: built.XMSS, root: make([]byte, hashLength)}), ErrFault)
}

func TestFileOfAnotherKeyOrProgramIsLeftAlone(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "checkpoint")
	_, err := Build(t.Context(), testSeed(t), Size{XMSS: smallSize.XMSS}, Options{Checkpoint: name})
	require.NoError(t, err)
	otherSize, err := os.ReadFile(name)
	require.NoError(t, err)
	for _, content := range [][]byte{otherSize, []byte("notes"), make([]byte, 1000)} {
		require.NoError(t, os.WriteFile(name, content, 0o600))
		_, err := Build(t.Context(), testSeed(t), smallSize, Options{Checkpoint: name})
		require.ErrorIs(t, err, ErrCheckpoint)
		after, err := os.ReadFile(name)
		require.NoError(t, err)
		assert.Equal(t, content, after)
	}
}

func TestSamplesReachEveryUnit(t *testing.T) {
	t.Parallel()
	s := shape{XMSS, 3, hashLength, 1, 1}
	cache, _ := standIn(t, s, 0, 1, 2, 3)
	require.NoError(t, CheckSamples(t.Context(), testSeed(t), cache, 99, 0))
	for unit := range s.units() {
		cache.unit(unit)[0] ^= 1
		require.ErrorIs(t, CheckSamples(t.Context(), testSeed(t), cache, s.units(), 0), ErrCache)
		cache.unit(unit)[0] ^= 1
	}
}

func TestFullKeyIsEstimatedInHours(t *testing.T) {
	t.Parallel()
	estimate, err := EstimateBuild(FullSize())
	require.NoError(t, err)
	assert.Greater(t, estimate, time.Hour)
	_, err = EstimateBuild(Size{XMSS: -1})
	require.ErrorIs(t, err, ErrSize)
}

func FuzzCheckpoint(f *testing.F) {
	name, size := filepath.Join(f.TempDir(), "checkpoint"), Size{XMSS: 0, VRF: 2}
	want, err := Build(f.Context(), testSeed(f), size, Options{Checkpoint: name})
	require.NoError(f, err)
	whole, err := os.ReadFile(name)
	require.NoError(f, err)
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Fuzz(func(t *testing.T, content []byte) {
		name := filepath.Join(t.TempDir(), "checkpoint")
		require.NoError(t, os.WriteFile(name, content, 0o600))
		built, err := Build(t.Context(), testSeed(t), size, Options{Checkpoint: name})
		if err != nil {
			require.ErrorIs(t, err, ErrCheckpoint)
			return
		}
		require.Equal(t, want, built)
	})
}
