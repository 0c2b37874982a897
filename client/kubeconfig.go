package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	mediaYAML      = "application/yaml"
	holdKubeconfig = 20 * time.Second
	// kubeconfigPause is the pause between two requests, unless the server asks for a longer one.
	kubeconfigPause = time.Second
)

// Kubeconfig is a YAML kubeconfig with a private key. It prints as "[redacted]".
type Kubeconfig []byte

// Format writes "[redacted]" whatever the verb.
func (Kubeconfig) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, redaction) }

// LogValue returns "[redacted]" to log/slog.
func (Kubeconfig) LogValue() slog.Value { return slog.StringValue(redaction) }

// MarshalText returns "[redacted]" to text encoders, JSON among them.
func (Kubeconfig) MarshalText() ([]byte, error) { return []byte(redaction), nil }

// KubeconfigOptions select a kubeconfig.
type KubeconfigOptions struct {
	Project, Cloud string
	// Reference selects one cluster reference of the cloud. If it is empty, the kubeconfig covers
	// all the cloud's clusters.
	Reference string
	// User selects one user of the cloud. If it is empty, the user of the caller's token or the
	// cloud's default user is selected.
	User string
	// Exec requests a kubeconfig without a private key. That kubeconfig makes kubectl run
	// "keysteward credential" instead.
	Exec bool
	// Hold is how long the server may keep the request open while the certificate is pending. The
	// default is 20 s. If it is negative, the server answers at once. It is shortened so that the
	// answer arrives before the context's deadline.
	Hold time.Duration
	// Warnings, if not nil, receives the reasons why the returned kubeconfig may not work, such as
	// a refused role binding.
	Warnings *[]string
}

// holdWithin returns a Hold of at most half the time that ctx has left. Without an answer, a caller
// that runs out of time could not tell a pending certificate from a server that hangs.
func (o KubeconfigOptions) holdWithin(ctx context.Context) time.Duration {
	hold := cmp.Or(o.Hold, holdKubeconfig)
	if deadline, limited := ctx.Deadline(); limited {
		half := time.Until(deadline) / 2
		hold = min(hold, half.Truncate(time.Millisecond))
	}
	return hold
}

func (o KubeconfigOptions) call() (call, error) {
	names := cloudNames(o.Project, o.Cloud)
	path := cloudPath(o.Project, o.Cloud)
	if o.Reference != "" {
		names = append(names, objectName{"cluster reference", o.Reference})
		path = path + "/cluster-references/" + o.Reference
	}
	if err := checkNames(names...); err != nil {
		return call{}, err
	}
	q := call{
		method: http.MethodGet,
		path:   path + "/kubeconfig",
		query:  url.Values{},
		accept: mediaYAML + ", " + mediaJSON,
	}
	if o.User != "" {
		q.query.Set("user", o.User)
	}
	if o.Exec {
		q.query.Set("exec", strconv.FormatBool(true))
	}
	if o.Hold > 0 {
		q.wait = o.Hold
		q.query.Set("wait", o.Hold.String())
	}
	return q, nil
}

func (o KubeconfigOptions) describe() string {
	text := "kubeconfig of logical cloud " + o.Project + "/" + o.Cloud
	if o.Reference != "" {
		text += " for cluster " + o.Reference
	}
	return text
}

// Kubeconfig requests a kubeconfig once. While the certificate is pending, the error is a
// KubeconfigPendingError without a Cause. A Problem of type wrong-state means that the cloud is not
// instantiated, or that users cannot log in to one of its clusters. A Problem of type
// certificate-refused means that Kubernetes issued no certificate.
func (c *Client) Kubeconfig(ctx context.Context, o KubeconfigOptions) (Kubeconfig, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	text, _, err := c.kubeconfig(ctx, o)
	return text, err
}

func (c *Client) kubeconfig(ctx context.Context, o KubeconfigOptions) (Kubeconfig, time.Duration, error) {
	o.Hold = o.holdWithin(ctx)
	q, err := o.call()
	if err != nil {
		return nil, 0, err
	}
	r, err := c.do(ctx, q)
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", o.describe(), err)
	}
	if r.status == http.StatusAccepted {
		pending, err := decode[wire.PendingKubeconfig](r)
		if r.cluster() == "" && pending.Step == "" {
			return nil, 0, fmt.Errorf("%s: %w: something other than Keysteward answered with status 202",
				o.describe(), ErrAnswer)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", o.describe(), err)
		}
		return nil, retryAfter(r.header), &KubeconfigPendingError{Pending: pending, what: o.describe()}
	}
	media, _, _ := mime.ParseMediaType(r.header.Get("Content-Type"))
	if media != mediaYAML && r.cluster() == "" {
		return nil, 0, fmt.Errorf("%s: %w: something other than Keysteward answered with %q",
			o.describe(), ErrAnswer, media)
	}
	if media != mediaYAML || len(r.body) == 0 {
		return nil, 0, fmt.Errorf("%s: %w: status %d with %d bytes of %q",
			o.describe(), ErrAnswer, r.status, len(r.body), media)
	}
	if o.Warnings != nil {
		*o.Warnings = r.header.Values(wire.WarningHeader)
	}
	return r.body, 0, nil
}

// CertificateSerial returns the serial number of the certificate in the kubeconfig of one cluster
// reference. The request creates no audit record. The result is empty if there is no certificate.
// For a user who signs in through an identity provider, the result is instead based on the name of
// the user's service account.
func (c *Client) CertificateSerial(ctx context.Context, o KubeconfigOptions) (string, error) {
	o.Hold = -1
	q, err := o.call()
	if err != nil {
		return "", err
	}
	q.method = http.MethodHead
	r, err := c.do(ctx, q)
	if err != nil {
		return "", fmt.Errorf("%s: %w", o.describe(), err)
	}
	return strings.Trim(strings.TrimPrefix(r.header.Get("ETag"), "W/"), `"`), nil
}

// AwaitKubeconfig requests a kubeconfig until the certificate is issued. The function progress may
// be nil. The error is a KubeconfigPendingError if ctx ends first.
func (c *Client) AwaitKubeconfig(
	ctx context.Context, o KubeconfigOptions, progress func(wire.PendingKubeconfig),
) (Kubeconfig, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	var last *KubeconfigPendingError
	for {
		text, pause, err := c.kubeconfig(ctx, o)
		if err == nil {
			return text, nil
		}
		if pending, ok := err.(*KubeconfigPendingError); ok { //nolint:errorlint // ours, and not wrapped
			last = pending
			if progress != nil {
				progress(last.Pending)
			}
			err = c.config.Clock.Sleep(ctx, max(pause, kubeconfigPause))
		}
		if err != nil && last != nil && ctx.Err() != nil {
			return nil, &KubeconfigPendingError{Pending: last.Pending, Cause: causeOfEnd(ctx, err), what: o.describe()}
		}
		if err != nil {
			return nil, err
		}
	}
}

// KubeconfigPendingError means that the certificate is pending. A repeated call continues to wait
// for it.
type KubeconfigPendingError struct {
	// Pending is the last answer.
	Pending wire.PendingKubeconfig
	// Cause is or wraps the context's error. It is nil if the call did not wait.
	Cause error

	what string
}

// Error describes what the certificate waits for.
func (e *KubeconfigPendingError) Error() string {
	text := fmt.Sprintf("%s pending: cluster %s waits for %s: %s",
		e.what, e.Pending.Reference, e.Pending.Step, e.Pending.Message)
	if e.Pending.Reason != "" && e.Pending.Reason != string(e.Pending.Step) {
		text += " (" + e.Pending.Reason + ")"
	}
	if e.Cause != nil {
		text += fmt.Sprintf(": %v", e.Cause)
	}
	return text
}

// Unwrap returns the context's error.
func (e *KubeconfigPendingError) Unwrap() error { return e.Cause }
