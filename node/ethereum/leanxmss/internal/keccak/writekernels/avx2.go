package main

// avx2 has no instruction that rotates a lane, and two shifts and an OR would make a third of a
// round. So it permutes 16 states in the sliced form of slices.go, where one shuffle of bytes does.
//
// The states move between two areas of work. An area has the lanes, and then what the step theta
// adds to each column.
var avx2 = instructionSet{
	name: "AVX2", width: 16, prefix: "Y", registers: 16, registerBytes: 32,
	move: "VMOVDQU", or: "VPOR", xor: "VPXOR",
	permute: permuteAVX2, shared: sharedAVX2,
}

const (
	areaLanes = stateLanes + rowLanes
	// A round reads the area that one register points to, and writes the other.
	fromArea, toArea = "R8", "R9"
	spareAVX2        = "Y15"
)

var (
	// row has the inputs of the step chi.
	row = [rowLanes]string{"Y0", "Y1", "Y2", "Y3", "Y4"}
	// parities has the XOR of each column, for even slices and for odd ones.
	parities = [2][rowLanes]string{{"Y5", "Y6", "Y7", "Y8", "Y9"}, {"Y10", "Y11", "Y12", "Y13", "Y14"}}
)

func permuteAVX2(a *assembler, in input, out []lane) {
	a.op("MOVQ", work, fromArea)
	a.op("LEAQ", a.lanes(work, areaLanes, 1)[0].at(0), toArea)
	area := a.lanes(fromArea, 0, stateLanes)
	a.op(a.xor, spareAVX2, spareAVX2, spareAVX2)
	for i, l := range in {
		switch {
		case l == lane{}:
			a.eachPart(func(part int) { a.op(a.move, spareAVX2, area[i].at(part)) })
		case l.constant != 0:
			a.eachPart(func(part int) {
				a.op(a.move, a.table(l.base+"Sliced", part, sliced(l.constant)), row[0])
				a.op(a.move, row[0], area[i].at(part))
			})
		default:
			convert(a, "slice", l, area[i])
		}
	}
	var constants []uint64
	for _, constant := range roundConstants() {
		constants = append(constants, sliced(constant)...)
	}
	isLastLeft := a.prepareRounds(a.table("roundConstantsSliced", 0, constants), a.laneBytes(), out)
	a.call("roundsAVX2")
	if isLastLeft {
		a.call("lastRowAVX2")
		area = a.lanes(toArea, 0, rowLanes)
	}
	for i, l := range out {
		convert(a, "unslice", area[i], l)
	}
}

func sharedAVX2(a *assembler) {
	a.subroutine("slice", func() { emitSlice(a) })
	a.subroutine("unslice", func() { emitUnslice(a) })
	a.subroutine("roundsAVX2", func() {
		from := a.lanes(fromArea, 0, areaLanes)
		for slice := range slicesOfLane {
			for i, l := range from[:stateLanes] {
				if parity := parities[slice%2][column(i, 0)]; i < rowLanes {
					a.op(a.move, l.slice(slice), parity)
				} else {
					a.op(a.xor, l.slice(slice), parity, parity)
				}
			}
			storeEffects(a, slice, from[stateLanes:])
		}
		a.eachRound(a.laneBytes(), func() {
			for slice := range slicesOfLane {
				for first := 0; first < stateLanes; first += rowLanes {
					rowAVX2(a, slice, first)
				}
				storeEffects(a, slice, a.lanes(toArea, stateLanes, rowLanes))
			}
			a.op("XCHGQ", fromArea, toArea)
		})
	})
	a.subroutine("lastRowAVX2", func() {
		for slice := range slicesOfLane {
			rowAVX2(a, slice, 0)
		}
	})
}

// rowAVX2 emits a round for one slice of the row that begins with the lane first, and adds the
// results to the parities.
func rowAVX2(a *assembler, slice, first int) {
	from, to := a.lanes(fromArea, 0, areaLanes), a.lanes(toArea, 0, areaLanes)
	for x, i := range source[first:][:rowLanes] {
		origin, bytes := rotated(slice, rotation[i])
		a.op(a.move, from[i].slice(origin), row[x])
		a.op(a.xor, from[stateLanes+column(i, 0)].slice(origin), row[x], row[x])
		rotateBytes(a, bytes, row[x], row[x])
	}
	for x, parity := range parities[slice%2] {
		result := spareAVX2
		if first == 0 {
			result = parity
		}
		a.op("VPANDN", row[column(x, 2)], row[column(x, 1)], result)
		a.op(a.xor, row[x], result, result)
		// The constants have bits only at the positions 2^j-1, and none of these is in slice 2.
		if first+x == 0 && slice != 2 {
			a.op(a.xor, lane{base: roundConstant}.slice(slice), result, result)
		}
		a.op(a.move, result, to[first+x].slice(slice))
		if first > 0 {
			a.op(a.xor, result, parity, parity)
		}
	}
}

// storeEffects follows the parities of a slice. Theta also needs those of the slice before, so the
// effects of slice 0 are completed after the last.
func storeEffects(a *assembler, slice int, effects []lane) {
	current, before := parities[slice%2], parities[1-slice%2]
	for x, effect := range effects {
		if slice == 0 {
			a.op(a.move, current[column(x, -1)], effect.slice(0))
			continue
		}
		a.op(a.xor, current[column(x, -1)], before[column(x, 1)], spareAVX2)
		a.op(a.move, spareAVX2, effect.slice(slice))
		if slice == slicesOfLane-1 {
			rotateBytes(a, 1, current[column(x, 1)], spareAVX2)
			a.op(a.xor, effect.slice(0), spareAVX2, spareAVX2)
			a.op(a.move, spareAVX2, effect.slice(0))
		}
	}
}

// rotateBytes rotates each half of a register toward its higher bytes. With 0 bytes, from and to
// must be the same.
func rotateBytes(a *assembler, bytes int, from, to string) {
	if bytes != 0 {
		a.op("VPALIGNR", immediate(halfBytes-bytes), from, from, to)
	}
}
