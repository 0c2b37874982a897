package keccak

// Portable is the kernel in plain Go, with one state.
var Portable = &Kernel{
	name: "plain Go", width: 1, remedy: "use another machine",
	squeeze: squeeze, absorb: absorb, hash: hash,
	chainStep: chainStep, vrfLeaves: vrfLeaves, vrfNodes: vrfNodes,
}

// vrfLeafDomain is "VRF_LEAF" as a lane.
const vrfLeafDomain = 0x4641454c5f465256

type state = [StateLanes]uint64

// states returns the state to permute and a spare one. They lie in work, which the engine clears.
func states(work []uint64) (a, spare *state) { return (*state)(work), (*state)(work[StateLanes:]) }

func squeeze(stream, _, work []uint64, n int) {
	a, spare := states(work)
	copy(a[:], stream)
	for i := range n {
		permute(a, spare)
		copy(stream[(i+1)*Rate:], a[:])
	}
}

func absorb(dst, message, work []uint64, n int) {
	_, spare := states(work)
	for i := range n {
		for j, lane := range message[i*Rate:][:Rate] {
			dst[j] ^= lane
		}
		permute((*state)(dst), spare)
	}
}

func hash(digests, blocks, work []uint64, n int) {
	a, spare := states(work)
	for i := range n {
		copy(a[:Rate], blocks[i*Rate:])
		clear(a[Rate:])
		permute(a, spare)
		copy(digests[i*DigestLanes:], a[:DigestLanes])
	}
}

func chainStep(values, header, work []uint64, n int) {
	a, spare := states(work)
	// The chain's number is at bit 40 of lane 4, and the value begins at bit 16 of lane 5.
	address := header[4]
	for i := range n {
		v := values[i*ChainLanes:][:ChainLanes]
		*a = state{
			header[0], header[1], header[2], header[3], address,
			header[5] | v[0]<<16, v[0]>>48 | v[1]<<16, v[1]>>48 | v[2]<<32>>16 | PadKeccak<<48,
			Rate - 1: LastLane,
		}
		permute(a, spare)
		copy(v, a[:])
		address += 1 << 40
	}
}

func vrfLeaves(values, firstSlot, work []uint64, n int) {
	a, spare := states(work)
	slot := firstSlot[0]
	for i := range n {
		v := values[i*DigestLanes:][:DigestLanes]
		*a = state{vrfLeafDomain, v[0], v[1], v[2], v[3], v[4], slot, PadSHAKE, Rate - 1: LastLane}
		permute(a, spare)
		copy(v, a[:])
		slot++
	}
}

func vrfNodes(parents, children, work []uint64, n int) {
	a, spare := states(work)
	for i := range n {
		*a = state{2 * DigestLanes: PadSHAKE, Rate - 1: LastLane}
		copy(a[:2*DigestLanes], children[2*i*DigestLanes:])
		permute(a, spare)
		copy(parents[i*DigestLanes:], a[:DigestLanes])
	}
}
