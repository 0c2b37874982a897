// Package seed has the command that sets the cluster's seed, and the flags that read a mnemonic.
package seed
