package wire

// SignerFailure is the body of an error response of the remote signer or of signer-proxy.
type SignerFailure struct {
	// Code is the HTTP status.
	Code int `json:"code"`
	// Message is for people, and can change with any version.
	Message string `json:"message"`
	// Error repeats Message, because Nimbus reads this field.
	Error string `json:"error"`
	// Reason is a code for programs, and equals the label of keysteward_signatures_refused_total. It is empty in errors of
	// signer-proxy itself, and in answers of nodes up to version 0.5.0.
	Reason string `json:"reason,omitempty"`
}

const (
	// ReasonLostRace is the [SignerFailure.Reason] if another pod of a shared pool was first with a different message.
	ReasonLostRace = "lost-race"
	// LostRacePhrase is in the message of every lost race. Versions up to 0.5.0 have no other way to report or recognize one.
	LostRacePhrase = "lost race"
)
