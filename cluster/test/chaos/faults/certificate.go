package faults

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/client/pki"
)

// CertificateExpires gives a node certificates that expire soon. Open connections continue. The
// fault is healed by new certificates, which the node must reload automatically.
//
// A node takes up to two seconds to find new certificates, and ignores them if they have expired by
// then. The expiry time is also rounded down to a second. So the fault is certain to occur only if
// the certificates are valid for more than three seconds.
func (s Cluster) CertificateExpires(i int, after time.Duration) Fault {
	return New("certificates of "+NodeName(i)+" expire in "+after.String(),
		func(context.Context) (func(context.Context) error, error) {
			heal := func(context.Context) error { return s.Nodes.Certify(i, pki.Lifetime) }
			return heal, s.Nodes.Certify(i, after)
		})
}
