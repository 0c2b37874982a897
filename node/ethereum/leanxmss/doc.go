// Package leanxmss implements the post-quantum keys of validators: leanXMSS signatures, the VRF,
// the derivation of both from a seed (ERC-8517), their caches (ERC-8519), and the proof of
// possession (EIP-8483). DESIGN.md in this folder explains the design.
//
// [DeriveAccountSeed] gives the secret of a key, and [Build] its public part and caches.
// [NewSigner] and [NewProver] load them. Package client/keystore has the keystores, and
// signinghistory the files that record used leaves.
//
// Two messages signed at one leaf weaken a key, and three break it. This package does not record
// leaves: its caller must.
//
// It needs no cgo, and of this project only package atomicfile. Zero clears the secrets of a value,
// but Go and its hash functions may have copied them before.
package leanxmss
