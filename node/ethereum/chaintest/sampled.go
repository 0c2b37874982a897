//go:build race || !integration

package chaintest

// Sampled reports whether exhaustive tests run only some of their steps, on smaller chains. They do so in `make test` and
// with the race detector, which is ten times slower. `make test-more` runs all steps.
const Sampled = true
