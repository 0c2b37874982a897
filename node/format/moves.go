package format

// StillListens is the part of a readiness check's detail by which the overview recognizes that a
// node waits because of a moved member's old address.
const StillListens = " a process still listens at its old address "
