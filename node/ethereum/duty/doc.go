// Package duty is the record of the validators' duties. For an epoch it says who had a key, whether
// the key had to attest, whether that was signed, whether it reached the chain, and if not, why.
//
//	question                         answer     file
//	Did the key have to attest?      [Expect]   expect.go
//	Who had it, and was it paused?   [Past]     past.go
//	Was the attestation signed?      [Ledger]   ledger.go
//	Did it reach the chain?          [Tally]    tally.go, failing.go
//	If not, why?                     [Review]   review.go
//	Does the key attest now?         [Judge]    judge.go, silent.go
//
// Only [Expect] turns a validator's status into a duty, and only it grants excuses. The others
// collect its [Situation] for a slot, an epoch or the latest epochs.
//
// Nothing here is replicated. Every node keeps a Ledger and a Past. The leader's watcher adds what
// the chain saw to a Tally, and passes the resulting [Group] values to the other members.
package duty
