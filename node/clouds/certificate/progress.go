package certificate

import (
	"strings"
	"unicode"

	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
)

// State is the progress of a CSR.
type State string

// These are the states of a CSR.
const (
	// StatePending means that the CSR waits for approval.
	StatePending State = "pending"
	// StateApproved means that the CSR waits for the signer.
	StateApproved State = "approved"
	// StateDenied means that an approver denied the CSR, which is final.
	StateDenied State = "denied"
	// StateFailed means that the signer rejected the CSR, which is final.
	StateFailed State = "failed"
	// StateIssued means that the CSR has a certificate, which the caller must verify with [Check].
	StateIssued State = "issued"
	// StateForeign means that the CSR in Kubernetes differs from the one that Keysteward recorded
	// in its state (see [Ours]).
	StateForeign State = "foreign"
)

// maxReason is the maximum length of the reason that Progress returns, in bytes.
const maxReason = 512

// Progress returns the state of a CSR that was read from Kubernetes, and the reason for that state.
// The reason is one printable line of at most 512 bytes. It contains the reason and the message of
// the CSR's condition and, if Kubernetes knows it, who set the condition. The reason is empty for
// StatePending and StateIssued.
//
// A CSR that is not ours ([Ours]) is StateForeign, whatever its conditions are. Otherwise a CSR
// with a certificate is StateIssued, whatever its conditions are.
func Progress(w Wanted, got *certificates.CertificateSigningRequest) (State, string) {
	if err := Ours(w, got); err != nil {
		return StateForeign, printable(err.Error())
	}
	if len(got.Status.Certificate) > 0 {
		return StateIssued, ""
	}
	for _, known := range []struct {
		kind  certificates.RequestConditionType
		state State
	}{
		{certificates.CertificateDenied, StateDenied},
		{certificates.CertificateFailed, StateFailed},
		{certificates.CertificateApproved, StateApproved},
	} {
		if c := condition(got, known.kind); c != nil {
			return known.state, describe(got, c)
		}
	}
	return StatePending, ""
}

// condition returns the CSR's condition of this kind, or nil if it is missing, false or unknown.
func condition(
	got *certificates.CertificateSigningRequest, kind certificates.RequestConditionType,
) *certificates.CertificateSigningRequestCondition {
	for i := range got.Status.Conditions {
		c := &got.Status.Conditions[i]
		if c.Type == kind && c.Status != core.ConditionFalse && c.Status != core.ConditionUnknown {
			return c
		}
	}
	return nil
}

// describe describes a condition: who set it, and why.
func describe(got *certificates.CertificateSigningRequest, c *certificates.CertificateSigningRequestCondition) string {
	parts := []string{strings.ToLower(string(c.Type))}
	subresource := "approval"
	if c.Type == certificates.CertificateFailed {
		subresource = "status"
	}
	for _, entry := range got.ManagedFields {
		if entry.Subresource == subresource && entry.Manager != "" {
			parts[0] += " by " + entry.Manager
			break
		}
	}
	for _, part := range []string{c.Reason, c.Message} {
		if part != "" {
			parts = append(parts, part)
		}
	}
	return printable(strings.Join(parts, ": "))
}

// printable turns a text from another party into one printable line of limited length.
func printable(text string) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(truncate(text, maxReason*2), "?"))
	return truncate(text, maxReason)
}
