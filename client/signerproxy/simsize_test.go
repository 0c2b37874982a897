//go:build !race && integration

package signerproxy

const defaultHistories = 2000
