package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	certificatesclient "k8s.io/client-go/kubernetes/typed/certificates/v1"
)

var errUnsigned = errors.New("watch ended before the certificate was issued")

// bareCertificate is the baseline for the cluster: a client-go program that stores nothing.
// It creates a key and a CSR, approves the CSR, watches it until the certificate is issued,
// and returns the elapsed time.
func bareCertificate(
	ctx context.Context, requests certificatesclient.CertificateSigningRequestInterface, name string,
) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, certificateTimeout)
	defer cancel()
	begin := time.Now()
	approved, err := createApproved(ctx, requests, name, nil)
	if err != nil {
		return 0, err
	}
	watcher, err := requests.Watch(ctx, metav1.ListOptions{
		FieldSelector:   fields.OneTermEqualSelector(metav1.ObjectNameField, name).String(),
		ResourceVersion: approved.ResourceVersion,
	})
	if err != nil {
		return 0, fmt.Errorf("watch request %s: %w", name, err)
	}
	defer watcher.Stop()
	for event := range watcher.ResultChan() {
		if seen, ok := event.Object.(*certificates.CertificateSigningRequest); ok && len(seen.Status.Certificate) > 0 {
			return time.Since(begin), nil
		}
	}
	return 0, fmt.Errorf("request %s: %w", name, errUnsigned)
}

// createApproved creates a key and a CSR for it, and approves the CSR.
func createApproved(
	ctx context.Context,
	requests certificatesclient.CertificateSigningRequestInterface,
	name string,
	labels map[string]string,
) (*certificates.CertificateSigningRequest, error) {
	request, err := bareRequest(name)
	if err != nil {
		return nil, err
	}
	request.Labels = labels
	created, err := requests.Create(ctx, request, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("create request %s: %w", name, err)
	}
	created.Status.Conditions = append(created.Status.Conditions, certificates.CertificateSigningRequestCondition{
		Type:    certificates.CertificateApproved,
		Status:  core.ConditionTrue,
		Reason:  "Bench",
		Message: "Approved by the benchmark.",
	})
	approved, err := requests.UpdateApproval(ctx, name, created, metav1.UpdateOptions{})
	if err != nil {
		return nil, fmt.Errorf("approve request %s: %w", name, err)
	}
	return approved, nil
}

func bareRequest(name string) (*certificates.CertificateSigningRequest, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create key: %w", err)
	}
	der, err := x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: name}}, key)
	if err != nil {
		return nil, fmt.Errorf("create certificate request: %w", err)
	}
	return &certificates.CertificateSigningRequest{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: certificates.CertificateSigningRequestSpec{
			Request:    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}),
			SignerName: certificates.KubeAPIServerClientSignerName,
			Usages:     []certificates.KeyUsage{certificates.UsageClientAuth},
		},
	}, nil
}
