// Package signerreason lists the reasons for which the remote signer refuses a request. The state
// machine, the signer, the API and signer-proxy take their codes from here, and make generate
// writes the table in docs/operate/monitoring.md from the list.
//
// The package is not designed as a library. It is below fsm because every layer can import it
// there.
package signerreason

import "slices"

// Code is the field "reason" of the signer's errors, and a label of its metrics. The values never
// change: the decisions of proxies of other versions depend on them, and the state machine hashes
// the codes that it returns.
type Code string

// These are the codes. [All] says what each one means.
const (
	Slashable        Code = "slashable"
	LateRequest      Code = "late-request"
	ForkVersion      Code = "fork-version"
	LowWatermark     Code = "low-watermark"
	HistoryUnknown   Code = "history-unknown"
	Paused           Code = "paused"
	LostRace         Code = "lost-race"
	NotInShare       Code = "not-in-share"
	PodFailed        Code = "pod-failed"
	Unconfirmed      Code = "unconfirmed"
	FeeRecipient     Code = "fee-recipient"
	ExitLimit        Code = "exit-limit"
	Unauthenticated  Code = "unauthenticated"
	NoCredentials    Code = "no-credentials"
	ExpiredToken     Code = "expired-token"
	UnknownKey       Code = "unknown-key"
	NotHolder        Code = "not-holder"
	Quarantined      Code = "quarantined"
	NoShare          Code = "no-share"
	Invalid          Code = "invalid"
	Malformed        Code = "malformed"
	UnknownPath      Code = "unknown-path"
	NotSigned        Code = "not-signed"
	Interrupted      Code = "interrupted"
	ClockDiffers     Code = "clock-differs"
	TooMuchAtOnce    Code = "too-much-at-once"
	TooManyDecisions Code = "too-many-decisions"
	TooManyReports   Code = "too-many-reports"
	TooManyChanges   Code = "too-many-changes"
	TooManyRequests  Code = "too-many-requests"
	Unavailable      Code = "unavailable"
)

// Class says whether signer-proxy may ask another node after a refusal.
type Class int

const (
	// Final refusals end the request. Each member asks its own beacon nodes, so a proxy that kept
	// asking further nodes would eventually reach a node that cannot see the danger.
	Final Class = iota
	// Local refusals are not final. The node has not checked the message, and its tokens or flags
	// may differ from those of the other nodes.
	Local
	// Failure means that the node reached no decision. The proxy asks another node because of the
	// response's status 5xx, and not because of the code.
	Failure
)

// Class returns the class of the code. A code that is not listed, such as one of a later version,
// is [Final].
func (c Code) Class() Class {
	for _, r := range all {
		if r.Code == c {
			return r.Class
		}
	}
	return Final
}

// Reason is one row of the list.
type Reason struct {
	Code  Code
	Class Class
	// Meaning is in Markdown, with links relative to docs/operate.
	Meaning string
}

// All returns every reason, in the order of the manual.
func All() []Reason { return slices.Clone(all) }

const overLimit = "its credential exceeds the [limit](access.md#limits-of-a-credential) on "

var all = []Reason{
	{Slashable, Final, "the key has signed a conflicting message"},
	{LateRequest, Final, "it is for a past duty, and the key has signed a later one. " +
		"Expected after an outage. Its audit record says `slashable`"},
	{ForkVersion, Final, "the client has " +
		"[missed a fork](../validators/forks.md#a-client-that-misses-a-fork)"},
	{LowWatermark, Final, "another validator " +
		"[may have signed](../validators/validators.md#in-the-remote-signer) " +
		"a conflicting message before the key moved in. Expected in the epoch of the move. " +
		"If it lasts, the pod's beacon node lags, or " +
		"[the chain does not justify](../validators/validators.md#when-the-chain-does-not-justify)"},
	{HistoryUnknown, Final, "only in old audit records: the signer gives `low-watermark` in its place"},
	{Paused, Final, "signing is [paused](../validators/duties.md#pause-signing) " +
		"for the key, its pod or its pool"},
	{LostRace, Final, "another pod of its shared pool was first with a different message. " +
		"That is expected now and then, and not logged"},
	{NotInShare, Final, "other pods of its shared pool serve the key"},
	{PodFailed, Final, "the pod has [failed](../validators/shared-pools.md#states-of-a-pod), " +
		"and a working pod proposes the block"},
	{Unconfirmed, Final, "too few beacon nodes [confirm](../validators/confirmation.md) " +
		"the attestation's source and target"},
	{FeeRecipient, Final, "the message names another fee recipient than the pool's"},
	{ExitLimit, Final, "it is an exit, and the key's pool has reached its " +
		"[daily limit](../validators/validators.md#limit-exits)"},

	// The node does not know the caller.
	{Unauthenticated, Local, "wrong credentials"},
	{NoCredentials, Local, "no credentials. Teku sends them only after a challenge"},
	{ExpiredToken, Local, "its access token [has expired](../runbook.md#a-token-expires)"},

	// The node does not know the key, or does not know that the pod has it.
	{UnknownKey, Local, "the key does not exist, or belongs to another namespace or pool"},
	{NotHolder, Local, "the pod does not hold the key"},
	{Quarantined, Local, "the key is in the pod's pool, but still in " +
		"[quarantine](../validators/moving-validators.md#move-in). Expected while validators move in"},
	{NoShare, Local, "its `signer-proxy` cannot join the pool, or the pod has no allocation"},

	// The node is configured for another chain.
	{Invalid, Local, "it is for another chain, or its UID is ambiguous"},
	{Malformed, Local, "the request is unreadable, or its signing root is not the computed one: " +
		"check the [network](../validators/deposits.md#custom-networks)"},

	// The node does not know the route or the type, or has not received the whole request.
	{UnknownPath, Local, "the signer does not offer this path"},
	{NotSigned, Local, "the signer does not offer this type"},
	{Interrupted, Local, "the client disconnected before its request had arrived"},

	// The node's clock differs.
	{ClockDiffers, Local, "its slot is too far from the " +
		"[cluster's clocks](../validators/validators.md#clocks)"},

	// The node has reached a limit.
	{TooMuchAtOnce, Local, overLimit + "the memory of open requests"},
	{TooManyDecisions, Local, overLimit + "requests that wait for the leader"},
	{TooManyReports, Local, overLimit + "reports of `signer-proxy`"},
	{TooManyChanges, Local, overLimit + "joins, leaves and changes of state"},
	{TooManyRequests, Local, overLimit + "exits and deposits per second"},

	{Unavailable, Failure, "no decision in time"},
}
