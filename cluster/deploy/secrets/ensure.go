package secrets

import (
	"context"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Client reads and creates the Secrets of one namespace, like client-go's SecretInterface.
type Client interface {
	// Get returns the Secret or a NotFound error.
	Get(ctx context.Context, name string, options metav1.GetOptions) (*corev1.Secret, error)
	// Create returns an AlreadyExists error if there is a Secret of this name.
	Create(ctx context.Context, secret *corev1.Secret, options metav1.CreateOptions) (*corev1.Secret, error)
}

// Ensure creates the missing Secrets of a plan and writes a line about each Secret to output. It
// needs permission to create Secrets and to get the Secrets in the plan. Errors wrap [ErrPlan],
// [ErrMissing], [ErrKEKLost], [ErrCertificate] or the error from Kubernetes. Ensure is idempotent.
func Ensure(ctx context.Context, secrets Client, p Plan, now time.Time, output io.Writer) error {
	if err := p.Check(); err != nil {
		return err
	}
	list, err := p.certificates()
	if err != nil {
		return err
	}
	s := &secretStore{secrets: secrets, output: output}
	if err := s.requireGiven(ctx, p.Given); err != nil {
		return err
	}
	if p.KEK != "" {
		if err := s.ensureKEK(ctx, p); err != nil {
			return err
		}
	}
	for _, c := range list {
		if err := s.ensureCertificate(ctx, c, list, now); err != nil {
			return err
		}
	}
	return nil
}
