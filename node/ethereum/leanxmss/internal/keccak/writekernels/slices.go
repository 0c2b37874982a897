package main

import (
	"fmt"
	"slices"
)

// In the sliced form, a lane of 16 states fills four AVX2 registers, called slices. Each half of a
// register belongs to eight states, which share each byte. Bit z of the lane is byte z/4 of slice
// z%4. So a rotation takes another slice, and rotates its bytes.
const (
	slicesOfLane = 4
	halfBytes    = 16

	// A conversion reads the lane that one register points to, and writes the other.
	convertFrom, convertTo = "R12", "R13"
)

func (l lane) slice(i int) string { return l.at(i * 2 * halfBytes) }

// rotated returns where a slice of a lane comes from after a rotation to the left: from which
// slice, rotated by how many bytes.
func rotated(slice, bits int) (origin, bytes int) {
	origin = (slice - bits + 64) % slicesOfLane
	return origin, (bits - slice + origin) / slicesOfLane % halfBytes
}

// sliced returns the words of a lane that has this value in every state.
func sliced(value uint64) (words []uint64) {
	for slice := range slicesOfLane {
		var half [2]uint64
		for i := range halfBytes {
			half[i/8] |= (value >> (slicesOfLane*i + slice) & 1) * 0xff << (8 * (i % 8))
		}
		words = slices.Concat(words, half[:], half[:])
	}
	return words
}

// convert calls the subroutine slice or unslice, which leave spareAVX2 alone.
func convert(a *assembler, subroutine string, from, to lane) {
	a.op("LEAQ", from.at(0), convertFrom)
	a.op("LEAQ", to.at(0), convertTo)
	a.call(subroutine)
}

// registers has a lane during its conversion.
type registers [slicesOfLane]string

var firstRegisters, secondRegisters = registers{"Y0", "Y1", "Y2", "Y3"}, registers{"Y4", "Y5", "Y6", "Y7"}

// emitSlice transposes a lane. Each step moves one bit of a bit's position within its byte to the
// number of its register. The highest goes on to the position of the byte.
func emitSlice(a *assembler) {
	in, out := firstRegisters, secondRegisters
	for i, r := range in {
		a.op(a.move, lane{base: convertFrom}.slice(i), r)
	}
	exchange(a, in, 4, 2)
	for i := range 2 {
		a.op("VPUNPCKLBW", in[i+2], in[i], out[i])
		a.op("VPUNPCKHBW", in[i+2], in[i], out[i+2])
	}
	exchange(a, out, 2, 2)
	exchange(a, out, 1, 1)
	for i, r := range out {
		a.op(a.move, r, lane{base: convertTo}.slice(i))
	}
}

// emitUnslice undoes the steps of emitSlice.
func emitUnslice(a *assembler) {
	in, out := firstRegisters, secondRegisters
	for i, r := range in {
		a.op(a.move, lane{base: convertFrom}.slice(i), r)
	}
	exchange(a, in, 1, 1)
	exchange(a, in, 2, 2)
	evenThenOdd := a.table("evenThenOdd", 0, slices.Repeat([]uint64{0x0e0c0a0806040200, 0x0f0d0b0907050301}, 2))
	for _, r := range in {
		a.op("VPSHUFB", evenThenOdd, r, r)
	}
	for i := range 2 {
		a.op("VPUNPCKLQDQ", in[i+2], in[i], out[i])
		a.op("VPUNPCKHQDQ", in[i+2], in[i], out[i+2])
	}
	exchange(a, out, 4, 2)
	for i, r := range out {
		a.op(a.move, r, lane{base: convertTo}.slice(i))
	}
}

// exchange pairs the registers that are distance apart. It swaps the upper groups of so many bits
// in the first of a pair with the lower groups in the second.
func exchange(a *assembler, r registers, bits, distance int) {
	const difference = "Y8"
	lowerGroups := a.constant(fmt.Sprint("lowerGroups", bits), ^uint64(0)/(1<<bits+1)).at(0)
	for i := range r {
		if i&distance != 0 {
			continue
		}
		first, second := r[i], r[i+distance]
		a.op("VPSRLQ", immediate(bits), first, difference)
		a.op(a.xor, second, difference, difference)
		a.op("VPAND", lowerGroups, difference, difference)
		a.op(a.xor, difference, second, second)
		a.op("VPSLLQ", immediate(bits), difference, difference)
		a.op(a.xor, difference, first, first)
	}
}
