package credential

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"
)

// ErrExecInfo is wrapped if client-go uses another version of the plugin API.
var ErrExecInfo = errors.New("unusable KUBERNETES_EXEC_INFO")

// ExecInfo is the environment variable with client-go's request.
const ExecInfo = "KUBERNETES_EXEC_INFO"

const execKind = "ExecCredential"

// CheckExecInfo checks that client-go uses the plugin API client.authentication.k8s.io/v1. text is
// the value of the environment variable [ExecInfo]. It may be empty, because the variable is not
// set when a person starts the plugin.
func CheckExecInfo(text string) error {
	if text == "" {
		return nil
	}
	var info metav1.TypeMeta
	if err := json.Unmarshal([]byte(text), &info); err != nil {
		return fmt.Errorf("%w: invalid JSON", ErrExecInfo)
	}
	if info.APIVersion != clientauthentication.SchemeGroupVersion.String() || info.Kind != execKind {
		return fmt.Errorf(
			"%w: unexpected kind %.64q with apiVersion %.64q: set apiVersion: %s in the kubeconfig's exec section",
			ErrExecInfo,
			info.Kind,
			info.APIVersion,
			clientauthentication.SchemeGroupVersion,
		)
	}
	return nil
}

// IsInteractive reports whether the value of [ExecInfo] says that kubectl reads from a terminal.
func IsInteractive(text string) bool {
	var info clientauthentication.ExecCredential
	return json.Unmarshal([]byte(text), &info) == nil && info.Spec.Interactive
}

// Write prints c as the ExecCredential that client-go expects from a plugin. The parameter "until"
// becomes its expiration time.
func Write(w io.Writer, c Credential, until time.Time) error {
	text, err := json.Marshal(clientauthentication.ExecCredential{
		TypeMeta: metav1.TypeMeta{APIVersion: clientauthentication.SchemeGroupVersion.String(), Kind: execKind},
		Status: &clientauthentication.ExecCredentialStatus{
			ExpirationTimestamp:   &metav1.Time{Time: until.UTC()},
			ClientCertificateData: string(c.Certificate),
			ClientKeyData:         string(c.Key),
			Token:                 c.Token,
		},
	})
	if err != nil {
		return fmt.Errorf("encode credential: %w", err)
	}
	defer clear(text)
	_, err = w.Write(append(text, '\n'))
	return err
}
