// Package keyarg resolves the keys that a command line names, as public keys, validator indexes or
// ranges of the seed, in arguments or in a file.
package keyarg
