package leanxmss

import (
	"math"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// Kernel names the code that this processor hashes with: "AVX-512", "AVX2" or "plain Go".
func Kernel() string { return keccak.Fastest().String() }

// EstimateBuild returns how long one idle core of this machine needs for [Build], without its
// samples. It measures for a few hundredths of a second.
func EstimateBuild(size Size) (time.Duration, error) {
	if err := size.Check(); err != nil {
		return 0, err
	}
	e, err := keccak.Fastest().NewEngine()
	if err != nil {
		return 0, err
	}
	// The fastest of many short runs is one that other work has not interrupted.
	const runs, height = 20, 5
	leaves := (&xmss{seed: new([SeedLength]byte)}).newBottom(e)
	fastest := time.Duration(math.MaxInt64)
	for range runs {
		start := time.Now()
		leaves(0, height, 0)
		fastest = min(fastest, time.Since(start))
	}
	work := XMSS.shape(size).work() + 2*VRF.shape(size).work()
	return time.Duration(float64(fastest) * float64(work) / float64(XMSS.shape(Size{XMSS: height}).work())), nil
}
