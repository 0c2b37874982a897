package kubeconfig

import (
	"crypto/x509"
	"encoding/pem"
)

const certificateBlock = "CERTIFICATE"

// certificates extracts the certificates from a PEM field. Any other PEM block is an error, unless the parameter others is
// true. Pass true for a field in which some programs store the key together with the certificate.
func certificates(field string, data []byte, others bool) (text []byte, first *x509.Certificate, err error) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != certificateBlock {
			if others {
				continue
			}
			return nil, nil, refuse(field, "must contain only CA certificates")
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, nil, refuse(field, "cannot parse a certificate")
		}
		if first == nil {
			first = certificate
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: block.Bytes})...)
	}
	if first == nil {
		return nil, nil, refuse(field, "must be base64 of a PEM certificate")
	}
	return text, first, nil
}
