//go:build race || !integration

package signerproxy

// `make test` runs fewer histories, and so does the race detector, which makes each about ten times slower.
const defaultHistories = 100
