package certificate

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	certificates "k8s.io/api/certificates/v1"
)

// This file decides whether a CertificateSigningRequest (CSR) may be approved. Another party can
// replace our CSR with one of the same name, so a name proves nothing. [Approve] accepts a CSR only
// if all of this holds:
//
//  1. Its name, request bytes, signer, usages, lifetime and owner labels are the expected ones. So
//     is its UID, once one is recorded ([Ours]).
//  2. The recorded request itself is signed by the expected key, and asks only for the expected
//     common name ([CheckRequest]).
//  3. The CSR was not denied, and has not failed.
//
// The checks depend only on their arguments, and change nothing.

var (
	// ErrForeign means that a CSR with the expected name exists in Kubernetes, but belongs to
	// another party. Such a CSR is reported and not deleted.
	ErrForeign = errors.New("the CSR in Kubernetes is not the recorded one")
	// ErrReplaced means that the CSR in Kubernetes has a different UID than the one we recorded:
	// our CSR was deleted, and another party created one with the same name. It wraps [ErrForeign].
	ErrReplaced = fmt.Errorf("%w: replaced", ErrForeign)
	// ErrDecided means that the CSR was denied or failed, which is final.
	ErrDecided = errors.New("the CSR was denied or failed")
)

// Approve checks whether a CSR that was read from Kubernetes may be approved. It does not change
// the CSR. The error says what is wrong, and wraps [ErrForeign], [ErrReplaced] or [ErrDecided]. It
// wraps [ErrRequest] if the request in w itself must not be approved. Approve does not check
// whether the CSR is already approved; [Progress] does.
func Approve(w Wanted, got *certificates.CertificateSigningRequest) error {
	if err := Ours(w, got); err != nil {
		return err
	}
	if err := CheckRequest(w.Request, w.CommonName, w.SPKI); err != nil {
		return fmt.Errorf("spec.request of %.253q: %w", w.Name, err)
	}
	final := []certificates.RequestConditionType{
		certificates.CertificateDenied,
		certificates.CertificateFailed,
	}
	for _, kind := range final {
		if c := condition(got, kind); c != nil {
			return fmt.Errorf("%.253q: %w: %s", w.Name, ErrDecided, describe(got, c))
		}
	}
	return nil
}

// Ours checks that a CSR that was read from Kubernetes is the one that w describes. The error says
// which field differs, and wraps [ErrForeign] or [ErrReplaced].
func Ours(w Wanted, got *certificates.CertificateSigningRequest) error {
	if got == nil {
		return fmt.Errorf("%w: not found", ErrForeign)
	}
	for _, check := range []func(Wanted, *certificates.CertificateSigningRequest) error{
		sameName, sameUID, sameRequest, sameSigner, sameUsages, sameExpiration, sameLabels,
	} {
		if err := check(w, got); err != nil {
			return err
		}
	}
	return nil
}

func sameName(w Wanted, got *certificates.CertificateSigningRequest) error {
	if w.Name == "" || got.Name != w.Name {
		return fmt.Errorf("%w: metadata.name is %.253q, not %.253q", ErrForeign, got.Name, w.Name)
	}
	return nil
}

func sameUID(w Wanted, got *certificates.CertificateSigningRequest) error {
	if w.UID != "" && got.UID != w.UID {
		return fmt.Errorf("%w: metadata.uid of %q is %.64q, not %.64q",
			ErrReplaced, w.Name, got.UID, w.UID)
	}
	return nil
}

func sameRequest(w Wanted, got *certificates.CertificateSigningRequest) error {
	if len(w.Request) == 0 || !bytes.Equal(got.Spec.Request, RequestPEM(w.Request)) {
		return fmt.Errorf("%w: spec.request of %q differs", ErrForeign, w.Name)
	}
	return nil
}

func sameSigner(w Wanted, got *certificates.CertificateSigningRequest) error {
	if got.Spec.SignerName != Signer {
		return fmt.Errorf("%w: spec.signerName of %q is %.128q, not %q",
			ErrForeign, w.Name, got.Spec.SignerName, Signer)
	}
	return nil
}

func sameUsages(w Wanted, got *certificates.CertificateSigningRequest) error {
	want := Usages()
	have := slices.Clone(got.Spec.Usages)
	slices.Sort(want)
	slices.Sort(have)
	if !slices.Equal(have, want) {
		return fmt.Errorf("%w: spec.usages of %q are %.128q, not %q",
			ErrForeign, w.Name, have[:min(len(have), 8)], want)
	}
	return nil
}

func sameExpiration(w Wanted, got *certificates.CertificateSigningRequest) error {
	var have int32
	if got.Spec.ExpirationSeconds != nil {
		have = *got.Spec.ExpirationSeconds
	}
	if have != w.ExpirationSeconds {
		return fmt.Errorf("%w: spec.expirationSeconds of %q is %d, not %d",
			ErrForeign, w.Name, have, w.ExpirationSeconds)
	}
	return nil
}

func sameLabels(w Wanted, got *certificates.CertificateSigningRequest) error {
	labels := w.Owner.Labels()
	for _, key := range []string{LabelManagedBy, LabelClusterID, LabelCloud, LabelGeneration} {
		if have := got.Labels[key]; have != labels[key] {
			return fmt.Errorf("%w: label %s of %q is %.64q, not %q",
				ErrForeign, key, w.Name, have, labels[key])
		}
	}
	return nil
}
