// Command chaos injects faults into a cluster of real processes and checks its guarantees: random,
// overlapping faults (`make chaos`), or each fault at each step of a deposit (`make crash`).
// docs/contribute/testing.md lists the checks.
//
// One seed, which is printed first, determines all faults and the clients' operations. The timing
// of the processes still differs between runs.
package main
