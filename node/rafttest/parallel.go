//go:build !race

package rafttest

// parallelTests is how many tests run at the same time. With twice as many, the clusters of package
// membership need more processor time than a busy machine gives them, and lose their leaders.
const parallelTests = "6"
