// Package verify compares a cluster's deposits with an Ethereum chain and reports every
// difference.
//
// It reads the cluster through its API, and the chain through any execution client, with
// code that is independent of the code that makes deposits. The cluster and the chain agree if
//
//   - every key that can be allocated has exactly one deposit on the chain, with the
//     recorded amount, credentials, signature, transaction, account, nonce and block,
//   - for a key that another party pays for, it is enough that the first valid deposit has the
//     recorded credentials,
//   - the cluster knows every DepositEvent for the keys that it pays for,
//   - every nonce of a funding account, from its first deposit on, belongs to one deposit or
//     was skipped, and the account has used no further nonces on the chain,
//   - the contract's deposit count equals the number of events, so none is missing.
package verify
