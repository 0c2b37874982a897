//go:build !race && integration

package chaintest

// Sampled is false if exhaustive tests run all steps.
const Sampled = false
