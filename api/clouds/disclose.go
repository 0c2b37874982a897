package clouds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// These constants limit how often a caller can get the same kubeconfig. Each disclosure (a download
// that contains a key or token) creates an audit record, so a client in a loop would push all other
// records out of the audit log.
const (
	disclosuresPerSecond = 1
	disclosuresBurst     = 300
)

// tokenTimeout limits the total time to request the tokens of one kubeconfig.
const tokenTimeout = 10 * time.Second

// answerKubeconfig answers with the kubeconfig. If waited is true, the request has been waiting, so
// the caller's access is checked again first.
func (s *Service) answerKubeconfig(
	c *httpserver.Call, want kubeconfigRequest, got kubeconfigState, waited bool,
) (httpserver.Answer, error) {
	if waited {
		if err := c.AdmitAgain(); err != nil {
			return httpserver.Answer{}, err
		}
	}
	if !want.discloses {
		return answerWithoutKey(c, want, got)
	}
	return s.discloseKubeconfig(c, want, got)
}

// discloseKubeconfig writes an audit record that the kubeconfig is being disclosed, and then
// decrypts the cloud's key. If the cloud has changed in the meantime, it tries once more.
func (s *Service) discloseKubeconfig(
	c *httpserver.Call, want kubeconfigRequest, got kubeconfigState,
) (httpserver.Answer, error) {
	// A sealed node must fail before the disclosure is recorded.
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	if err := s.limitDisclosures(c, want, got); err != nil {
		return httpserver.Answer{}, err
	}
	latest, err := s.recordOnce(c, want, got)
	if isStale(err) {
		_, got, err = findKubeconfig(c, want)
		if err != nil {
			return httpserver.Answer{}, err
		}
		if got.pending != nil {
			return answerPending(got.pending), nil
		}
		latest, err = s.recordOnce(c, want, got)
	}
	if err != nil {
		return httpserver.Answer{}, err
	}
	text, err := s.renderKubeconfig(c.Context(), latest, want.owner)
	if p := (*pendingTokenError)(nil); errors.As(err, &p) {
		return answerPending(&p.PendingKubeconfig), nil
	}
	if err == nil && want.owner != nil {
		err = confirmOwner(c, want)
	}
	if err != nil {
		clear(text)
		return httpserver.Answer{}, err
	}
	return latest.withWarnings(yamlAnswer(text)), nil
}

// recordKubeconfig records the disclosure in the Raft log. It then looks the kubeconfig up again
// and returns the new result, because the key may have been re-encrypted meanwhile.
func recordKubeconfig(c *httpserver.Call, want kubeconfigRequest, got kubeconfigState) (kubeconfigState, error) {
	d := &fsmpb.DiscloseKubeconfig{Project: want.project, Cloud: want.cloud, Generation: got.cloud.GetGeneration()}
	for _, row := range got.rows {
		d.References = append(d.References, row.GetReference())
	}
	if _, err := c.Propose(fsmpb.NewCommand(d)); err != nil {
		return kubeconfigState{}, err
	}
	latest, err := decideKubeconfig(c.Node().View(), want, failpoint.Now())
	isReady := err == nil && latest.pending == nil
	if !isReady || latest.cloud.GetGeneration() != d.GetGeneration() || len(latest.rows) != len(d.GetReferences()) {
		return kubeconfigState{}, fsm.Refused(fsm.StaleGeneration)
	}
	return latest, nil
}

// renderKubeconfig builds the kubeconfig from the decrypted key or from new tokens. It zeroes the
// key afterwards.
func (s *Service) renderKubeconfig(ctx context.Context, got kubeconfigState, owner *access.User) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	name := got.cloud.GetProject() + "/" + got.cloud.GetMetadata().GetName()
	key, err := s.keyPEM(ctx, got.cloud)
	if err != nil {
		return nil, fmt.Errorf("key of logical cloud %s: %w", name, err)
	}
	defer clear(key)
	entries := got.entries(key)
	for i, row := range got.rows {
		if row.GetAccountRevision() == 0 {
			continue
		}
		entries[i].Token, err = s.token(ctx, got.cloud, row, owner)
		if err != nil {
			return nil, pendingToken(row.GetReference(), err)
		}
	}
	yaml, err := kubeconfig.Render(got.cloud.GetUser(), got.cloud.GetNamespace(), entries)
	// Render fails, for example, if a certificate belongs to another key. Nothing is disclosed
	// then.
	if err != nil {
		return nil, fmt.Errorf("kubeconfig of logical cloud %s: %w", name, err)
	}
	return yaml, nil
}

// pendingTokenError means that a cluster cannot issue a token at the moment.
type pendingTokenError struct{ wire.PendingKubeconfig }

// Error implements error.
func (e *pendingTokenError) Error() string { return e.Message }

func pendingToken(reference string, err error) error {
	var why *controller.Problem
	if !errors.As(err, &why) {
		return err
	}
	if why.Code == controller.CodeTooManyMembers {
		return problem.New(problem.TooMany, "cluster reference %s: %s", reference, why.Detail)
	}
	return &pendingTokenError{wire.PendingKubeconfig{
		Reference: reference, Waiting: []string{reference}, Step: wire.CloudStepRequest, Reason: why.Code,
		Message: "cannot get a token: " + why.Detail,
	}}
}

// keyPEM returns the decrypted key of the cloud's user in PEM, or nil if the user authenticates
// with tokens instead of a certificate.
func (s *Service) keyPEM(ctx context.Context, cloud *fsmpb.LogicalCloud) ([]byte, error) {
	if cloud.GetKey() == nil {
		return nil, nil
	}
	pkcs8, err := s.secrets.CloudKey(ctx, cloud)
	if err != nil {
		return nil, err
	}
	defer clear(pkcs8)
	key, err := certificate.ParseKey(pkcs8)
	if err != nil {
		return nil, err
	}
	defer key.Zero()
	return key.PEM(), nil
}

// entries returns a kubeconfig entry for each cluster reference. If key is nil, as it is for the
// exec plugin, the entries have no credentials.
func (got kubeconfigState) entries(key []byte) []kubeconfig.Entry {
	entries := make([]kubeconfig.Entry, len(got.rows))
	for i, row := range got.rows {
		k := got.clusters[i]
		entries[i] = kubeconfig.Entry{
			Reference: row.GetReference(),
			Cluster: kubeconfig.Public{
				Server:        fsm.UserEndpoint(k),
				TLSServerName: k.GetTlsServerName(),
				CA:            []byte(k.GetAuthority()),
			},
		}
		if key != nil {
			entries[i].Certificate = []byte(row.GetPem())
			entries[i].Key = key
		}
	}
	return entries
}

// answerWithoutKey answers the requests that disclose no key: HEAD requests, and requests for a
// kubeconfig with the exec plugin.
func answerWithoutKey(c *httpserver.Call, want kubeconfigRequest, got kubeconfigState) (httpserver.Answer, error) {
	if !want.exec {
		a := got.withWarnings(yamlAnswer(nil))
		// The exec plugin uses the ETag to validate its cache.
		if version := got.credentialVersion(c.Node().View()); version != "" {
			a.Header.Set("ETag", `W/"`+version+`"`)
		}
		return a, nil
	}
	plugin := kubeconfig.Plugin{Project: want.project, Cloud: want.cloud, User: want.user}
	if servers := memberAPIURLs(c.Node()); servers != "" {
		plugin.Args = []string{"--server", servers}
	}
	text, err := kubeconfig.RenderExec(got.cloud.GetUser(), got.cloud.GetNamespace(), plugin, got.entries(nil))
	if err != nil {
		return httpserver.Answer{}, fmt.Errorf("kubeconfig of logical cloud %s/%s: %w", want.project, want.cloud, err)
	}
	return got.withWarnings(yamlAnswer(text)), nil
}

// credentialVersion identifies the credential of a kubeconfig for one cluster: a certificate by its
// serial number, and the tokens of a user with an identity by their service account. A suspension
// deletes that account, and after the suspension is lifted, a new account may get the same name.
// The version therefore includes the number of lifted suspensions.
func (got kubeconfigState) credentialVersion(v *fsm.View) string {
	switch {
	case len(got.rows) != 1:
		return ""
	case !fsm.HasIdentity(got.cloud, got.cloud.GetGeneration()):
		return got.rows[0].GetSerial()
	case v.Meta().GetLiftedSuspensions() == 0:
		// Plugins have stored this form with their cached tokens.
		return controller.AccountName(v, got.rows[0])
	}
	return fmt.Sprint(controller.AccountName(v, got.rows[0]), "-", v.Meta().GetLiftedSuspensions())
}

// yamlAnswer returns an answer that sends the text and then zeroes it in memory.
func yamlAnswer(text []byte) httpserver.Answer {
	a := httpserver.Stream("application/yaml", func(w io.Writer) error {
		defer clear(text)
		_, err := w.Write(text)
		return err
	})
	a.Header = http.Header{"Cache-Control": {"no-store"}}
	return a
}

// limitDisclosures denies a caller that requests the same kubeconfig too often.
func (s *Service) limitDisclosures(c *httpserver.Call, want kubeconfigRequest, got kubeconfigState) error {
	name := fmt.Sprintf("%s %s/%s/%s %d",
		c.Caller.Key(), want.project, want.cloud, want.reference, got.cloud.GetGeneration())
	wait := s.disclosures.Take(name, failpoint.Now())
	if wait == 0 {
		return nil
	}
	return c.DenyRepeat(wait, "%s requested the same kubeconfig too often", c.Caller.Name)
}

// memberAPIURLs returns the API URLs of all members, separated by commas, for the exec plugin.
func memberAPIURLs(n httpserver.Node) string {
	var urls []string
	for _, p := range n.Status().Peers {
		if p.API != "" {
			urls = append(urls, p.API)
		}
	}
	return strings.Join(urls, ",")
}
