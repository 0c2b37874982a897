// Package keycheck asks the servers which conditions of keys matter for an operation, and prints
// the warnings.
package keycheck
