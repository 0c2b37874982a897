package fsmpb

// IsRefused reports whether the certificate request was denied or has failed. No certificate is
// issued until an operator acts.
func (x *Certificate) IsRefused() bool {
	return x.GetState() == CertificateState_CERTIFICATE_STATE_DENIED ||
		x.GetState() == CertificateState_CERTIFICATE_STATE_FAILED
}
