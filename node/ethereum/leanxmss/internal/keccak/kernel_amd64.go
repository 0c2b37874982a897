//go:build !purego

package keccak

import "golang.org/x/sys/cpu"

var (
	avx512 = &Kernel{
		name: "AVX-512", width: 8, remedy: "use another machine, or set GODEBUG=cpu.avx512f=off",
		squeeze: squeezeAVX512, absorb: absorbAVX512, hash: hashAVX512,
		chainStep: chainStepAVX512, vrfLeaves: vrfLeavesAVX512, vrfNodes: vrfNodesAVX512,
	}
	avx2 = &Kernel{
		name: "AVX2", width: 16, remedy: "use another machine, or set GODEBUG=cpu.avx2=off",
		squeeze: squeezeAVX2, absorb: absorbAVX2, hash: hashAVX2,
		chainStep: chainStepAVX2, vrfLeaves: vrfLeavesAVX2, vrfNodes: vrfNodesAVX2,
	}
)

func vectorKernels() []*Kernel {
	switch {
	case !cpu.X86.HasAVX2:
		return nil
	case !cpu.X86.HasAVX512F:
		return []*Kernel{avx2}
	default:
		return []*Kernel{avx512, avx2}
	}
}
