package certificate

import (
	"time"

	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	// Signer is Kubernetes' signer for clients of its API server.
	Signer = certificates.KubeAPIServerClientSignerName
	// MinExpirationSeconds is the shortest lifetime of a certificate that Kubernetes accepts.
	MinExpirationSeconds = 600
)

// Wanted describes a CSR as the replicated state recorded it before it was created in Kubernetes.
// The object in Kubernetes is compared with this description.
type Wanted struct {
	// Name is the name of the object, from [RequestName].
	Name string
	// UID is the UID of the object. It is empty until the object has been seen.
	UID types.UID
	// Owner is the cloud to which the CSR belongs.
	Owner Owner
	// Request is the PKCS#10 request in DER.
	Request []byte
	// CommonName and SPKI (SubjectPublicKeyInfo, DER) are the expected content of Request.
	CommonName string
	SPKI       []byte
	// ExpirationSeconds is the requested lifetime, which the signer may shorten. It is at least
	// MinExpirationSeconds, or 0 to use the signer's default.
	ExpirationSeconds int32
}

// Usages returns the key usages that our CSRs request. Kubernetes' signer requires "client auth".
// It also allows "digital signature", which TLS clients need with every kind of key.
func Usages() []certificates.KeyUsage {
	return []certificates.KeyUsage{certificates.UsageDigitalSignature, certificates.UsageClientAuth}
}

// Approval returns a copy of the CSR with an added Approved condition, to be passed to
// UpdateApproval. The caller must first check with [Approve] that the CSR may be approved. The CSR
// must not be approved already, because Kubernetes rejects a second approval.
func Approval(got *certificates.CertificateSigningRequest, now time.Time) *certificates.CertificateSigningRequest {
	approved := got.DeepCopy()
	approved.Status.Conditions = append(approved.Status.Conditions, certificates.CertificateSigningRequestCondition{
		Type:           certificates.CertificateApproved,
		Status:         core.ConditionTrue,
		Reason:         "KeystewardRecorded",
		Message:        "Keysteward recorded this request before creating it, and its content is unchanged.",
		LastUpdateTime: metav1.NewTime(now),
	})
	return approved
}

// Object returns the object to create in Kubernetes.
func Object(w Wanted) *certificates.CertificateSigningRequest {
	object := &certificates.CertificateSigningRequest{
		TypeMeta: metav1.TypeMeta{
			APIVersion: certificates.SchemeGroupVersion.String(),
			Kind:       "CertificateSigningRequest",
		},
		ObjectMeta: metav1.ObjectMeta{
			Name:        w.Name,
			Labels:      w.Owner.Labels(),
			Annotations: w.Owner.Annotations(),
		},
		Spec: certificates.CertificateSigningRequestSpec{
			Request:    RequestPEM(w.Request),
			SignerName: Signer,
			Usages:     Usages(),
		},
	}
	if w.ExpirationSeconds != 0 {
		object.Spec.ExpirationSeconds = &w.ExpirationSeconds
	}
	return object
}
