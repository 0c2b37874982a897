package secrets

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// ConfigMaps reads and changes the ConfigMaps of one namespace.
type ConfigMaps interface {
	// Get returns the ConfigMap or a NotFound error.
	Get(ctx context.Context, name string, options metav1.GetOptions) (*corev1.ConfigMap, error)
	// Patch returns a Conflict error if the patch names an outdated resource version.
	Patch(
		ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions,
	) (*corev1.ConfigMap, error)
}

// CACopy names a Secret, and the ConfigMap to which the Secret's field ca.crt is copied. The copy
// is needed because a Gateway (Kubernetes Gateway API) can read a CA only from a ConfigMap.
type CACopy struct{ Secret, ConfigMap string }

// Update copies the CA certificates from the Secret to the ConfigMap. Both objects must exist. If
// the Secret has no CA certificate, Update fails and leaves the ConfigMap unchanged. It is
// idempotent.
func (c CACopy) Update(ctx context.Context, secrets Client, configMaps ConfigMaps, output io.Writer) error {
	// The ConfigMap is read before the Secret, and the patch names the ConfigMap's resource
	// version. A run that has read an outdated Secret therefore cannot undo the update of a later
	// run.
	old, err := configMaps.Get(ctx, c.ConfigMap, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("get ConfigMap %s: %w", c.ConfigMap, err)
	}
	s := &secretStore{secrets: secrets, output: output}
	secret, err := s.get(ctx, c.Secret)
	if err != nil {
		return err
	}
	if secret == nil {
		return fmt.Errorf(
			"%w: cannot copy the CA of %s to ConfigMap %s: create the Secret, or wait for cert-manager",
			ErrMissing, c.Secret, c.ConfigMap)
	}
	authorities := onlyCertificates(secret.Data[caField])
	switch authorities {
	case "":
		return fmt.Errorf("%w: Secret %s has no certificate in %s: add its CA there", ErrCertificate, c.Secret, caField)
	case old.Data[caField]:
		s.print("kept ConfigMap %s: it has the CA of %s", c.ConfigMap, c.Secret)
		return nil
	}
	patch, err := json.Marshal(corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{ResourceVersion: old.ResourceVersion},
		Data:       map[string]string{caField: authorities},
	})
	if err != nil {
		return fmt.Errorf("update ConfigMap %s: %w", c.ConfigMap, err)
	}
	if _, err := configMaps.Patch(ctx, c.ConfigMap, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return fmt.Errorf("update ConfigMap %s: %w", c.ConfigMap, err)
	}
	s.print("copied the CA of %s to ConfigMap %s", c.Secret, c.ConfigMap)
	return nil
}

// onlyCertificates returns the certificates in a PEM text and drops everything else, such as a
// private key, because more people can read a ConfigMap than a Secret.
func onlyCertificates(text []byte) string {
	var kept []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			kept = append(kept, pem.EncodeToMemory(block)...)
		}
	}
	return string(kept)
}
