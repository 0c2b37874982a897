// Package verify compares a cluster's deposits with an Ethereum chain and reports every
// difference.
//
// It reads the cluster through its API, and the chain through any execution client, with
// code that is independent of the code that makes deposits. There is no difference if
//
//   - every key that can be allocated has exactly one deposit on the chain, with the
//     recorded amount, credentials, signature, transaction, account, nonce and block,
//   - or, if another party pays for it, a first valid deposit with the recorded credentials,
//   - the cluster knows every DepositEvent for the keys that it pays for,
//   - every nonce of a funding account, from its first deposit on, belongs to one deposit or
//     was skipped, and the chain has no further ones,
//   - the contract's deposit count equals the number of events, so none is missing.
package verify
