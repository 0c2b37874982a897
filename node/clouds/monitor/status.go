// Package monitor reads the status of CSRs through the monitor of EMCO, the Edge Multi-Cluster
// Orchestrator. The monitor is an agent in the Kubernetes cluster that copies labeled objects into
// custom resources called ResourceBundleStates.
package monitor

import (
	"bytes"
	"encoding/json"

	certificates "k8s.io/api/certificates/v1"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// Status is the part of a ResourceBundleState's status that lists CSRs. Other parties can modify
// it. So a CSR must never be approved on the basis of a Status, and the certificates in a Status
// must be checked.
type Status struct {
	Requests []json.RawMessage `json:"csrStatuses"`
}

// Find looks for the CSR that w describes, and returns nil if no entry matches. Otherwise it
// returns the CSR built from w, with the status of the matching entry that has progressed furthest.
// Entries are matched only by name and request, because some versions of the CRD drop the UID and
// the lifetime.
func (s Status) Find(w certificate.Wanted) *certificates.CertificateSigningRequest {
	found := certificate.Object(w)
	best := -1
	found.UID = w.UID
	for _, raw := range s.Requests {
		var entry certificates.CertificateSigningRequest
		if json.Unmarshal(raw, &entry) != nil {
			continue
		}
		if entry.Name != w.Name || !bytes.Equal(entry.Spec.Request, found.Spec.Request) {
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
