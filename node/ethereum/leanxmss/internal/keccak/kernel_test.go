package keccak

import (
	"crypto/rand"
	"crypto/sha3"
	"encoding/binary"
	"slices"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	legacy "golang.org/x/crypto/sha3"
)

func onEachKernel(t *testing.T, test func(*testing.T, *Engine)) {
	t.Helper()
	for _, kernel := range Available() {
		t.Run(kernel.String(), func(t *testing.T) {
			t.Parallel()
			e, err := kernel.NewEngine()
			require.NoError(t, err)
			test(t, e)
		})
	}
}

func random(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data)
	return data
}

func keccak256(parts ...[]byte) []byte {
	h := legacy.NewLegacyKeccak256()
	h.Write(slices.Concat(parts...))
	return h.Sum(nil)
}

func get(l Lanes, state, length int) []byte {
	out := make([]byte, length)
	l.Get(state, out)
	return out
}

// fill puts random bytes into n lanes of each state, and returns them.
func fill(l Lanes, n int) (states [][]byte) {
	for state := range l.width {
		states = append(states, random(8*n))
		l.Put(state, states[state])
	}
	return states
}

func TestVectorsOfSqueeze(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		const n = 5
		buffer := e.NewLanes(SqueezeLanes(n))
		messages := fill(buffer, SqueezeLanes(n))
		for state := range messages {
			var block Block
			messages[state] = messages[state][:len(block)-1-state]
			block.Pad(PadSHAKE, messages[state])
			buffer.Put(state, block[:])
		}
		stream := e.Squeeze(buffer, n)
		for state, message := range messages {
			assert.Equal(t, sha3.SumSHAKE256(message, 8*n*Rate), get(stream, state, 8*n*Rate))
		}
	})
}

func TestVectorsOfAbsorb(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		const n = 4
		result, blocks := e.NewLanes(StateLanes), e.NewLanes(n*Rate)
		fill(result, StateLanes)
		messages := fill(blocks, n*Rate-1)
		for state := range messages {
			blocks.From(n*Rate - 1).Words()[state] = PadKeccak | LastLane
		}
		e.Absorb(result, blocks, n)
		for state, message := range messages {
			assert.Equal(t, keccak256(message), get(result, state, 32))
		}
	})
}

func TestVectorsOfHash(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		const n = 3
		digests, blocks := e.NewLanes(n*DigestLanes), e.NewLanes(n*Rate)
		var messages [][]byte
		for i := range n * e.Width() {
			var block Block
			messages = append(messages, random(len(block)-1-i))
			block.Pad(PadSHAKE, messages[i][:7], messages[i][7:])
			blocks.From(i%n*Rate).Put(i/n, block[:])
		}
		e.Hash(digests, blocks, n)
		for i, message := range messages {
			assert.Equal(t, sha3.SumSHAKE256(message, 40), get(digests.From(i%n*DigestLanes), i/n, 40))
		}
	})
}

func TestVectorsOfChainStep(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		const n = 80
		values, header := e.NewLanes(n*ChainLanes), e.NewLanes(HeaderLanes)
		before, headers := fill(values, n*ChainLanes), fill(header, HeaderLanes)
		for state, h := range headers {
			h[37] = 0
			clear(h[42:])
			header.Put(state, h)
		}
		e.ChainStep(values, header, n)
		for state, h := range headers {
			for chain := range n {
				h[37] = byte(chain)
				want := keccak256(h[:42], before[state][8*ChainLanes*chain:][:20])[:20]
				require.Equal(t, want, get(values.From(chain*ChainLanes), state, 20))
			}
		}
	})
}

func TestVectorsOfTheVRF(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		const n = 6
		values, firstSlot := e.NewLanes(n*DigestLanes), e.NewLanes(1)
		secrets, slots := fill(values, n*DigestLanes), fill(firstSlot, 1)
		e.VRFLeaves(values, firstSlot, n)
		leaves := make([][]byte, e.Width())
		for state := range leaves {
			for i := range uint64(n) {
				slot := binary.LittleEndian.AppendUint64(nil, binary.LittleEndian.Uint64(slots[state])+i)
				message := slices.Concat([]byte("VRF_LEAF"), secrets[state][40*i:][:40], slot)
				leaves[state] = append(leaves[state], sha3.SumSHAKE256(message, 40)...)
			}
			assert.Equal(t, leaves[state], get(values, state, 40*n))
		}
		e.VRFNodes(values, n/2)
		for state := range leaves {
			for i := range n / 2 {
				want := sha3.SumSHAKE256(leaves[state][80*i:][:80], 40)
				assert.Equal(t, want, get(values.From(i*DigestLanes), state, 40))
			}
		}
	})
}

func TestKernelWithOneWrongBitIsRefused(t *testing.T) {
	t.Parallel()
	good := Fastest()
	for broken := range 6 {
		k := &Kernel{
			name: good.name, width: good.width, remedy: good.remedy,
			squeeze: good.squeeze, absorb: good.absorb, hash: good.hash,
			chainStep: good.chainStep, vrfLeaves: good.vrfLeaves, vrfNodes: good.vrfNodes,
		}
		r := []*routine{&k.squeeze, &k.absorb, &k.hash, &k.chainStep, &k.vrfLeaves, &k.vrfNodes}[broken]
		correct := *r
		*r = func(dst, src, work []uint64, n int) {
			correct(dst, src, work, n)
			dst[len(dst)-1] ^= 1
		}
		for range 2 {
			_, err := k.NewEngine()
			require.ErrorIs(t, err, ErrWrongAnswer)
			require.ErrorContains(t, err, good.name+": use another machine")
		}
	}
}

func TestAssemblyNeverGetsTooFewLanes(t *testing.T) {
	t.Parallel()
	e := Fastest().uncheckedEngine()
	enough, short := e.NewLanes(100), e.NewLanes(5)
	for i, call := range []func(){
		func() { e.Squeeze(enough, 5) },
		func() { e.Squeeze(enough, 0) },
		func() { e.Absorb(short, enough, 1) },
		func() { e.Absorb(enough, enough, 6) },
		func() { e.Hash(short, enough, 2) },
		func() { e.Hash(enough, enough, 0) },
		func() { e.ChainStep(short, enough, 2) },
		func() { e.ChainStep(enough, short, 1) },
		func() { e.VRFLeaves(short, enough, 2) },
		func() { e.VRFNodes(short, 1) },
	} {
		assert.Panics(t, call, "call %d", i)
	}
}

func TestEngineAlignsAndClearsItsLanes(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, e *Engine) {
		t.Helper()
		buffer := e.NewLanes(SqueezeLanes(1))
		assert.Zero(t, uintptr(unsafe.Pointer(&buffer.words[0]))%64) //nolint:gosec // only reads the address
		fill(buffer, Rate)
		e.Squeeze(buffer, 1)
		e.Zero()
		assert.Zero(t, slices.Max(slices.Concat(buffer.words, e.work)))
	})
}

func BenchmarkChainStep(b *testing.B) {
	for _, kernel := range Available() {
		b.Run(kernel.String(), func(b *testing.B) {
			const n = 80
			e := kernel.uncheckedEngine()
			values, header := e.NewLanes(n*ChainLanes), e.NewLanes(HeaderLanes)
			for b.Loop() {
				e.ChainStep(values, header, n)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*n*e.Width()), "ns/permutation")
		})
	}
}
