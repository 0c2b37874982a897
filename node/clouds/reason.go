package clouds

import (
	"errors"
	"fmt"
	"strings"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/kubernetes/apierror"
)

// These codes say why a logical cloud cannot make progress in one of its clusters. They are stored
// in Certificate.code. They are stable, so programs may rely on them.
const (
	// CodeUnreachable means that the API server returns no usable response.
	CodeUnreachable = "cluster-unreachable"
	// CodeAuthority means that TLS to the API server failed, for example because the registered CA
	// did not sign its certificate.
	CodeAuthority = "cluster-authority"
	// CodeUnauthorized means that the API server rejects the registered credentials (401).
	CodeUnauthorized = "cluster-unauthorized"
	// CodeOtherCluster means that the clouds were applied to one Kubernetes cluster, but the
	// address now leads to another one.
	CodeOtherCluster = "other-cluster"
	// CodeForbidden means that the registered credentials lack a permission. The detail says which
	// one.
	CodeForbidden = "forbidden"
	// CodeSealed means that this leader cannot decrypt the cluster's secrets.
	CodeSealed = "sealed"
	// CodePendingApproval means that the CSR is not approved yet.
	CodePendingApproval = "csr-pending-approval"
	// CodeSignerSilent means that the CSR is approved, but no certificate was issued yet.
	CodeSignerSilent = "signer-silent"
	// CodeForeignRequest means that another party's object has the name of the CSR.
	CodeForeignRequest = "foreign-csr"
	// CodeRequestGone means that the CSR was deleted before a certificate was issued.
	CodeRequestGone = "csr-gone"
	// CodeRefused means that the issued certificate does not match the CSR.
	CodeRefused = "certificate-refused"
	// CodeRejected means that the API server no longer accepts a certificate; another one is
	// requested.
	CodeRejected = "certificate-rejected"
	// CodeClock means that the issued certificate is not valid at this leader's time.
	CodeClock = "clock"
	// CodeNamespaceTerminating means that the namespace is still being deleted.
	CodeNamespaceTerminating = "namespace-terminating"
	// CodeNamespaceMissing means that a permission requires a namespace that does not exist.
	CodeNamespaceMissing = "namespace-missing"
	// CodeNamespaceNotOwned means that nothing is applied, because a caller with limits chose a
	// namespace that was not created for the cloud's project.
	CodeNamespaceNotOwned = "namespace-not-owned"
	// CodeLabelTaken means that the cloud cannot set its labels on an existing namespace. Either
	// another party manages one of those labels, or another Keysteward cluster uses the namespace.
	CodeLabelTaken = "label-taken"
	// CodeApplyFailed means that Kubernetes rejects an object.
	CodeApplyFailed = "apply-failed"
	// CodeStuck means that objects of a terminated cloud cannot be deleted.
	CodeStuck = fsm.CodeStuck
	// CodeInternal means that this Keysteward cluster failed; its log has details.
	CodeInternal = "internal"
	// CodeKubeconfig means that the registered kubeconfig is invalid.
	CodeKubeconfig = "kubeconfig-invalid"
	// CodeDenied means that the CSR was denied, which is final.
	CodeDenied = "denied"
	// CodeFailed means that the signer rejected the CSR, which is final.
	CodeFailed = "failed"
	// CodeRsync means that rsync, the deployment service of the EMCO orchestrator, or its etcd
	// cannot be used.
	CodeRsync = "rsync-unavailable"
	// CodeMonitorSilent means that the monitor, EMCO's agent in the cluster, does not report the
	// CSR.
	CodeMonitorSilent = "monitor-silent"
	// CodeLoginRefused means that the address in users' kubeconfigs does not accept their
	// credentials.
	CodeLoginRefused = "login-refused"
	// CodeLoginFailed means that a test login at the address in users' kubeconfigs was neither
	// accepted nor refused.
	CodeLoginFailed = "login-failed"
)

// maxDetail is the maximum length of a reason's detail text in the replicated state, in bytes.
const maxDetail = 1024

// reason says why something does not work: one of the Code constants, and a text for operators. The
// zero value means that there is no problem.
type reason struct{ code, detail string }

// Problem says why something does not work in a Kubernetes cluster. Code is one of the Code
// constants, and Detail is a text for operators.
type Problem struct{ Code, Detail string }

// Error implements error.
func (p *Problem) Error() string { return p.Code + ": " + p.Detail }

func problemOf(err error) *Problem {
	why := explain(err)
	return &Problem{why.code, why.detail}
}

// reasonError is an error with a reason.
type reasonError struct {
	reason
	err error // err may be nil.
}

// Error implements error.
func (e *reasonError) Error() string { return e.code + ": " + e.detail }

// Unwrap returns the underlying error.
func (e *reasonError) Unwrap() error { return e.err }

func reasonErrorf(code, format string, args ...any) error {
	return &reasonError{reason: reason{code, fmt.Sprintf(format, args...)}}
}

// explain converts an error into a code and a detail text. It returns the zero value for nil. The
// same failure always yields the same result, so that callers can avoid logging it repeatedly.
func explain(err error) reason {
	r := reasonOf(err)
	r.detail = truncateDetail(r.detail)
	return r
}

func truncateDetail(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxDetail)], "")
}

func reasonOf(err error) reason {
	var known *reasonError
	var refusal *fsm.Refusal
	status := apierrors.APIStatus(nil)
	switch {
	case err == nil:
		return reason{}
	case errors.As(err, &known):
		return known.reason
	case errors.Is(err, node.ErrSealed):
		return reason{CodeSealed, "this leader cannot decrypt the cluster's secrets: " + err.Error()}
	case errors.As(err, &refusal), errors.Is(err, node.ErrUnknownOutcome), errors.Is(err, node.ErrNotLeader):
		return reason{CodeInternal, err.Error()}
	case errors.As(err, &status):
		return reasonOfStatus(err, status)
	}
	why := apierror.Explain(err)
	if why.Untrusted {
		return reason{CodeAuthority, why.Detail}
	}
	return reason{CodeUnreachable, why.Detail}
}

// reasonOfStatus returns the reason for an error of the API server.
func reasonOfStatus(err error, status apierrors.APIStatus) reason {
	code := status.Status().Code
	message := status.Status().Message
	switch {
	case apierrors.IsUnauthorized(err):
		return reason{CodeUnauthorized, "the API server rejected the registered credentials " +
			"(401): register the cluster's kubeconfig again; if its address is a gateway that " +
			"accepts only its own tokens, such as Rancher, register the API server's own address"}
	case apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
		return reason{CodeNamespaceTerminating, message}
	case apierrors.IsForbidden(err):
		return reason{CodeForbidden, message}
	case code >= 500 || code == 429 || code == 0:
		return reason{CodeUnreachable, fmt.Sprintf("the API server returned %d: %s", code, message)}
	default:
		return reason{CodeApplyFailed, message}
	}
}

// isUnreachable reports whether the problem makes the whole cluster unusable.
func (r reason) isUnreachable() bool {
	switch r.code {
	case CodeUnreachable, CodeAuthority, CodeUnauthorized, CodeOtherCluster:
		return true
	}
	return false
}

// mainError picks one error from a list. It prefers an error that makes the whole cluster unusable,
// and otherwise returns the first non-nil error.
func mainError(errs []error) error {
	var found error
	for _, err := range errs {
		if err != nil && (found == nil || explain(err).isUnreachable()) {
			found = err
		}
	}
	return found
}

// joinErrors combines errors into one. The result has the code of the error that mainError picks.
// Its detail contains the texts of all errors, unless the whole cluster is unreachable.
func joinErrors(errs []error) error {
	main := mainError(errs)
	if main == nil {
		return nil
	}
	why := explain(main)
	for _, err := range errs {
		if detail := explain(err).detail; !why.isUnreachable() && !strings.Contains(why.detail, detail) {
			why.detail += "; " + detail
		}
	}
	return &reasonError{why, errors.Join(errs...)}
}

// isConnectionError reports whether there was no response from the API server, so that further
// requests would fail, too.
func isConnectionError(err error) bool {
	var status apierrors.APIStatus
	var known *reasonError
	return err != nil && !errors.As(err, &status) && !errors.As(err, &known)
}

// isDenial reports whether the API server has refused a request in one of the ways that admission
// policies and webhooks use.
func isDenial(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}
