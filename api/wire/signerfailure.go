package wire

// SignerFailure is the body of an error response of the remote signer or of signer-proxy.
type SignerFailure struct {
	// Code is the HTTP status.
	Code int `json:"code"`
	// Message is for people, and can change with any version.
	Message string `json:"message"`
	// Error repeats Message, because Nimbus reads this field.
	Error string `json:"error"`
	// Reason is a code for programs, and equals the label of keysteward_signatures_refused_total.
	// It is empty in errors of signer-proxy itself.
	Reason string `json:"reason,omitempty"`
	// Unopposed is set with the reason "unconfirmed" if none of this node's beacon nodes
	// contradicts the attestation. The node has seen no danger, so the caller may ask another node.
	Unopposed bool `json:"unopposed,omitempty"`
	// Undecided is set if this node is still waiting for its beacon nodes to confirm the
	// attestation. They may lack the attested block because it is invalid, so the caller must not
	// ask another node.
	Undecided bool `json:"undecided,omitempty"`
}

// SignerRepeatHeader says for how many more milliseconds the caller would repeat a signing request.
// With this header, a node that is still waiting for its beacon nodes to confirm an attestation
// answers early, with status 202 and [SignerFailure.Undecided]. The caller then repeats the request
// at the same node.
const SignerRepeatHeader = "Keysteward-Repeat-Ms"

// ReasonLostRace is the [SignerFailure.Reason] if another pod of a shared pool got a different
// message signed first.
const ReasonLostRace = "lost-race"
