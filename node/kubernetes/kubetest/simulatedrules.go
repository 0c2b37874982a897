package kubetest

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"

	certificates "k8s.io/api/certificates/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file has the rules about what Keysteward may ask of Kubernetes. Their values are not taken
// from Keysteward's code, so that a change there cannot change a rule.

// minExpirationSeconds is the shortest lifetime of a certificate that Kubernetes accepts.
const minExpirationSeconds = 600

// checkWrite checks a request that stores the object o. If it creates the object, old is nil.
func checkWrite(r *http.Request, old, o object) error {
	csr, isCSR := o.(*certificates.CertificateSigningRequest)
	if !isCSR {
		return nil
	}
	before, _ := old.(*certificates.CertificateSigningRequest)
	if path.Base(r.URL.Path) == "approval" {
		return checkApproval(before, csr)
	}
	expiration := csr.Spec.ExpirationSeconds
	switch {
	case csr.Spec.SignerName != certificates.KubeAPIServerClientSignerName:
		return fmt.Errorf("the signerName is %q: only %s issues certificates for users",
			csr.Spec.SignerName, certificates.KubeAPIServerClientSignerName)
	case !slices.Contains(csr.Spec.Usages, certificates.UsageClientAuth):
		return fmt.Errorf("the usages %q lack %q", csr.Spec.Usages, certificates.UsageClientAuth)
	case expiration != nil && *expiration < minExpirationSeconds:
		return fmt.Errorf("expirationSeconds is %d, and must be at least %d", *expiration, minExpirationSeconds)
	case len(csr.Status.Conditions) > 0:
		return errors.New("conditions must be sent to the subresource approval")
	}
	return nil
}

func checkApproval(before, after *certificates.CertificateSigningRequest) error {
	approvals := countConditions(after, certificates.CertificateApproved)
	denials := countConditions(before, certificates.CertificateDenied) +
		countConditions(after, certificates.CertificateDenied)
	switch {
	case approvals > 1, countConditions(before, certificates.CertificateApproved) > 0:
		return errors.New("the CSR is already approved")
	case approvals > 0 && denials > 0:
		return errors.New("a denied CSR cannot be approved")
	}
	return nil
}

func countConditions(csr *certificates.CertificateSigningRequest, kind certificates.RequestConditionType) (n int) {
	for _, c := range csr.Status.Conditions {
		if c.Type == kind {
			n++
		}
	}
	return n
}

func checkDeletion(o object, options metav1.DeleteOptions) error {
	_, isPod := o.(*v1.Pod)
	forced := options.GracePeriodSeconds != nil && *options.GracePeriodSeconds == 0
	if isPod && forced {
		return errors.New("a pod that is deleted by force may still run, beside a new pod with its name and keys")
	}
	return nil
}
