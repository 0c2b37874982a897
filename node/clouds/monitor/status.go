// Package monitor reads the status of CSRs from the ResourceBundleStates into which EMCO's monitor
// agent copies labeled objects.
package monitor

import (
	"bytes"
	"encoding/json"

	certificates "k8s.io/api/certificates/v1"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// Status is the part of a ResourceBundleState's status that has CSRs. Others can write it, so it
// never justifies an approval, and its certificates must be checked.
type Status struct {
	Requests []json.RawMessage `json:"csrStatuses"`
}

// Find returns the recorded CSR with the status of the most advanced matching entry, or nil if no entry matches. It
// compares only the name and the request, because some versions of the CRD drop the UID and the lifetime.
func (s Status) Find(w certificate.Wanted) *certificates.CertificateSigningRequest {
	found := certificate.Object(w)
	best := -1
	found.UID = w.UID
	for _, raw := range s.Requests {
		var entry certificates.CertificateSigningRequest
		if json.Unmarshal(raw, &entry) != nil || entry.Name != w.Name || !bytes.Equal(entry.Spec.Request, found.Spec.Request) {
			continue
		}
		if progress := len(entry.Status.Conditions) + len(entry.Status.Certificate); progress > best {
			found.Status = entry.Status
			best = progress
		}
	}
	if best < 0 {
		return nil
	}
	return found
}
