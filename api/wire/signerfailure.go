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
	// It is empty in errors of signer-proxy itself, and in answers of nodes up to version 0.5.0.
	Reason string `json:"reason,omitempty"`
	// Unopposed is set with the reason "unconfirmed" if none of this node's beacon nodes is against
	// the vote. The node has seen no danger, so another one may be asked.
	Unopposed bool `json:"unopposed,omitempty"`
	// Undecided is set if the vote still waits for this node's beacon nodes, which may lack its
	// block because that is invalid. No other node may be asked.
	Undecided bool `json:"undecided,omitempty"`
}

// SignerRepeatHeader says for how many more milliseconds the caller would repeat a signing request.
// A node then answers a vote that waits for beacon nodes early, with status 202 and
// [SignerFailure.Undecided], and the caller repeats it at that node.
const SignerRepeatHeader = "Keysteward-Repeat-Ms"

const (
	// ReasonLostRace is the [SignerFailure.Reason] if another pod of a shared pool was first with a
	// different message.
	ReasonLostRace = "lost-race"
	// LostRacePhrase is in the message of every lost race. Versions up to 0.5.0 have no other way
	// to report or recognize one.
	LostRacePhrase = "lost race"
)
