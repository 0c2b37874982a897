//go:build !race && !quick

package signerproxy

const defaultHistories = 2000
