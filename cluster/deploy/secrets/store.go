package secrets

import (
	"context"
	"errors"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// secretStore reads and creates the Secrets of one namespace, and prints a line about each step.
type secretStore struct {
	secrets Client
	output  io.Writer
}

// ownLabels mark the Secrets that [Ensure] has created, in every released version.
func ownLabels() labels.Set {
	return labels.Set{"app.kubernetes.io/name": "keysteward", "app.kubernetes.io/component": "init"}
}

// ErrMissing means that a Secret that another party should create does not exist.
var ErrMissing = errors.New("missing Secret")

// requireGiven fails if one of the Secrets that the operator provides is missing. It runs before
// anything is created, because a missing Secret may mean that its name was mistyped.
func (s *secretStore) requireGiven(ctx context.Context, names []string) error {
	var errs []error
	for _, name := range names {
		secret, err := s.get(ctx, name)
		if err == nil && secret == nil {
			err = fmt.Errorf("%w: %s: create it, or omit its name so that Keysteward creates one", ErrMissing, name)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// get returns nil if the Secret does not exist.
func (s *secretStore) get(ctx context.Context, name string) (*corev1.Secret, error) {
	secret, err := s.secrets.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("get Secret %s: %w", name, err)
	}
	return secret, nil
}

// create creates a Secret. If a concurrent run has created it first, create returns that Secret
// instead.
func (s *secretStore) create(ctx context.Context, secret *corev1.Secret, what string) (*corev1.Secret, error) {
	secret.Labels = ownLabels()
	created, err := s.secrets.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = s.secrets.Get(ctx, secret.Name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("get Secret %s: %w", secret.Name, err)
		}
		s.print("kept %s: already exists", secret.Name)
		return created, nil
	}
	if err != nil {
		return nil, fmt.Errorf("create Secret %s: %w", secret.Name, err)
	}
	s.print("created %s: %s", secret.Name, what)
	return created, nil
}

func (s *secretStore) print(format string, args ...any) { fmt.Fprintf(s.output, format+"\n", args...) }
