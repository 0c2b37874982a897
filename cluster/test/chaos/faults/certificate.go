package faults

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/client/pki"
)

// CertificateExpires gives a node certificates that expire soon. Open connections continue. It is
// healed by new certificates, which the node must reload automatically.
//
// A node ignores certificates that have expired when it finds them, up to two seconds later, and
// their end is rounded down to a second. So the fault is certain only with more than three seconds.
func (s Cluster) CertificateExpires(i int, after time.Duration) Fault {
	return New("certificates of "+NodeName(i)+" expire in "+after.String(),
		func(context.Context) (func(context.Context) error, error) {
			heal := func(context.Context) error { return s.Nodes.Certify(i, pki.Lifetime) }
			return heal, s.Nodes.Certify(i, after)
		})
}
