package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// These registers have the arguments of a routine. A permutation may change R8 to R13 and all
// vector registers.
const (
	dst   = "DI"
	src   = "SI"
	work  = "BX"
	count = "CX"
)

// lane is the place of one lane of all states. The zero value stands for a lane of zeros.
type lane struct {
	// base is a register, or the name of a constant.
	base   string
	offset int
	// constant is the value in every state, unless it is 0.
	constant uint64
}

// at returns the operand for the bytes of the lane from this offset on.
func (l lane) at(offset int) string {
	if l.constant != 0 {
		return l.base + "<>(SB)"
	}
	return fmt.Sprintf("%d(%s)", l.offset+offset, l.base)
}

// input is the state before a permutation.
type input [stateLanes]lane

// instructionSet is what differs between the vector kernels.
type instructionSet struct {
	name string
	// width is the number of states.
	width int
	// prefix begins the name of a vector register.
	prefix                   string
	registers, registerBytes int
	move, or, xor            string
	// permute emits the permutation of in, and stores the first lanes of the result in out. It
	// reads all of in before it writes to out.
	permute func(a *assembler, in input, out []lane)
	// shared emits the subroutines and tables that permute refers to.
	shared func(a *assembler)
}

// assembler emits Go assembly, whose destination is the last operand.
type assembler struct {
	file
	instructionSet
	// tables has the content of each read-only symbol.
	tables map[string][]uint64
}

// vectorKernels returns the assembly of all routines, and their declarations in Go.
func vectorKernels() (assembly, declarations []byte) {
	const constraint = "//go:build amd64 && !purego\n\n"
	a := &assembler{tables: map[string][]uint64{}}
	a.line(notice + constraint + `#include "textflag.h"`)
	var declared file
	declared.line(notice + constraint + "package keccak")
	for _, a.instructionSet = range []instructionSet{avx2, avx512} {
		for _, r := range routines {
			signature := fmt.Sprintf("func %s%s(dst, src, work []uint64, n int)", r.name, a.name)
			declared.line("\n//go:noescape\n%s", signature)
			a.line("\n// %s\nTEXT ·%s%s(SB), NOSPLIT, $0-80", signature, r.name, a.name)
			a.op("MOVQ", "dst_base+0(FP)", dst)
			a.op("MOVQ", "src_base+24(FP)", src)
			a.op("MOVQ", "work_base+48(FP)", work)
			a.op("MOVQ", "n+72(FP)", count)
			r.emit(a)
			a.clearRegisters()
			a.op("RET")
		}
		a.shared(a)
	}
	for _, name := range slices.Sorted(maps.Keys(a.tables)) {
		a.line("")
		for i, word := range a.tables[name] {
			a.line("DATA %s<>+%d(SB)/8, $%#016x", name, 8*i, word)
		}
		a.line("GLOBL %s<>(SB), RODATA|NOPTR, $%d", name, 8*len(a.tables[name]))
	}
	return a.Bytes(), declared.Bytes()
}

func (a *assembler) op(name string, operands ...string) {
	a.line("\t%s", strings.TrimSpace(name+" "+strings.Join(operands, ", ")))
}

// subroutine emits a function that takes its arguments in registers.
func (a *assembler) subroutine(name string, body func()) {
	a.line("\nTEXT %s<>(SB), NOSPLIT|NOFRAME, $0", name)
	body()
	a.op("RET")
}

func (a *assembler) call(name string) { a.op("CALL", name+"<>(SB)") }

// table returns the operand for a read-only table from a byte on.
func (a *assembler) table(name string, offset int, words []uint64) string {
	a.tables[name] = words
	return fmt.Sprintf("%s<>+%d(SB)", name, offset)
}

// constant returns a lane that has this value in every state.
func (a *assembler) constant(name string, value uint64) lane {
	a.table(name, 0, slices.Repeat([]uint64{value}, avx512.width))
	return lane{base: name, constant: value}
}

// clearRegisters removes the secrets from the vector registers.
func (a *assembler) clearRegisters() {
	for i := 16; i < a.registers; i++ {
		a.op(a.xor, a.register(i), a.register(i), a.register(i))
	}
	a.op("VZEROALL")
}

func (a *assembler) register(i int) string { return fmt.Sprint(a.prefix, i) }

func (a *assembler) laneBytes() int { return 8 * a.width }

func immediate(n int) string { return fmt.Sprint("$", n) }

// lanes returns n lanes of the memory that a register points to, from the lane first on.
func (a *assembler) lanes(base string, first, n int) []lane {
	lanes := make([]lane, n)
	for i := range lanes {
		lanes[i] = lane{base: base, offset: (first + i) * a.laneBytes()}
	}
	return lanes
}

// eachPart calls body with the offset of each part of a lane that fills a register.
func (a *assembler) eachPart(body func(part int)) {
	for part := 0; part < a.laneBytes(); part += a.registerBytes {
		body(part)
	}
}

// eachTime emits the loop of a routine. After each pass, dst and src advance by these numbers of
// lanes.
func (a *assembler) eachTime(dstLanes, srcLanes int, body func()) {
	a.line("next:")
	body()
	if dstLanes > 0 {
		a.op("ADDQ", immediate(dstLanes*a.laneBytes()), dst)
	}
	if srcLanes > 0 {
		a.op("ADDQ", immediate(srcLanes*a.laneBytes()), src)
	}
	a.op("DECQ", count)
	a.op("JNZ", "next")
}

// roundConstant points to the constant of the next round, and endOfRounds to that of the first
// round that a loop leaves out.
const roundConstant, endOfRounds = "R10", "R11"

// eachRound emits a loop of rounds, whose constants have this many bytes.
func (a *assembler) eachRound(constantBytes int, body func()) {
	a.op("PCALIGN", "$64")
	a.line("round:")
	body()
	a.op("ADDQ", immediate(constantBytes), roundConstant)
	a.op("CMPQ", roundConstant, endOfRounds)
	a.op("JNE", "round")
}

// prepareRounds sets the registers of eachRound. If only the first row is needed, the loop
// leaves out the last round, and the caller emits a shorter one.
func (a *assembler) prepareRounds(constants string, constantBytes int, out []lane) (isLastLeft bool) {
	n := rounds
	if len(out) <= rowLanes {
		n--
	}
	a.op("LEAQ", constants, roundConstant)
	a.op("LEAQ", fmt.Sprintf("%d(%s)", n*constantBytes, roundConstant), endOfRounds)
	return n < rounds
}
