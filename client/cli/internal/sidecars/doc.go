// Package sidecars has the commands that run beside a validator client: allocate, hold, release and
// signer-proxy.
package sidecars
