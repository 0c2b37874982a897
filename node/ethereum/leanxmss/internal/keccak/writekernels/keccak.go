package main

// These are the parameters of Keccak-f[1600], computed as FIPS 202 defines them. The lane in column
// x and row y has the number x+5y.
const (
	stateLanes = 25
	rowLanes   = 5
	rate       = 17
	rounds     = 24
)

// source has for each lane the one that the step pi moves there, and rotation the number of bits by
// which the step rho rotates each lane before that.
var source, rotation = rhoAndPi()

func rhoAndPi() (source, rotation [stateLanes]int) {
	x, y := 1, 0
	for t := range stateLanes - 1 {
		lane := x + rowLanes*y
		rotation[lane] = (t + 1) * (t + 2) / 2 % 64
		x, y = y, (2*x+3*y)%rowLanes
		source[x+rowLanes*y] = lane
	}
	return source, rotation
}

func roundConstants() (constants [rounds]uint64) {
	register := uint64(1)
	for round := range constants {
		for j := range 7 {
			constants[round] |= register & 1 << (1<<j - 1)
			register = register<<1 ^ register>>7*0x171
		}
	}
	return constants
}

// column returns the column that lies offset columns to the right of a lane's.
func column(lane, offset int) int { return (lane + offset + rowLanes) % rowLanes }
