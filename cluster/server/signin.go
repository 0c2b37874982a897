package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// signInOptions are the flags about signing in to Keysteward's web page, including OpenID Connect
// (OIDC).
type signInOptions struct {
	duration                  time.Duration
	oidc                      signin.OIDC
	secretFile, caFile, roles string
	tokenHint                 string
}

func (o *signInOptions) bind(f *pflag.FlagSet) {
	f.DurationVar(&o.duration, "session-duration", access.DefaultSessionDuration,
		"time after which a person must sign in again, 1m to 24h")
	f.StringVar(&o.oidc.Issuer, "oidc-issuer", "",
		"issuer URL of an OpenID Connect provider (needs --oidc-client-id, --oidc-redirect-url and --oidc-roles)")
	f.StringVar(&o.oidc.ClientID, "oidc-client-id", "", "client ID of this cluster at the provider")
	f.StringVar(&o.secretFile, "oidc-client-secret-file", "",
		"file with the OIDC client secret (default: none, for a public client)")
	f.StringVar(&o.oidc.RedirectURL, "oidc-redirect-url", "",
		"https://HOST"+signin.CallbackPath+", where HOST is the host at which browsers open the web page")
	f.StringVar(&o.roles, "oidc-roles", "", "file that maps the provider's users and groups to roles")
	f.StringSliceVar(&o.oidc.Scopes, "oidc-scopes", []string{"email"},
		"scopes to request besides openid; some providers need email,groups")
	f.StringVar(&o.oidc.GroupsClaim, "oidc-groups-claim", "groups",
		"claim of the ID token that lists the user's groups")
	f.StringSliceVar(&o.oidc.EmailDomains, "oidc-email-domains", nil,
		"email domains to treat as verified if the provider does not report verification; "+
			"users must be unable to choose an address in these domains")
	f.StringVar(&o.oidc.Contact, "oidc-contact", "",
		"contact for people without access, such as platform@example.org; anyone can read it")
	f.StringVar(&o.oidc.DownloadURL, "oidc-download-url", "",
		"https URL from which people who sign in can download keysteward (default: the project's releases)")
	f.StringVar(&o.tokenHint, "token-hint", "",
		"sentence on the sign-in page that says where to get an access token; anyone can read it")
	f.StringVar(&o.caFile, "oidc-ca-file", "", "PEM file with the provider's CAs (default: those of the system)")
}

func (o *signInOptions) check() error {
	c := o.oidc
	hasOIDCFlag := cmp.Or(c.Issuer, c.ClientID, c.RedirectURL, o.roles, o.secretFile, o.caFile) != ""
	switch {
	case o.duration < time.Minute || o.duration > 24*time.Hour:
		return fmt.Errorf("--session-duration %v: expected 1m to 24h", o.duration)
	case c.DownloadURL != "" && !isSecureLink(c.DownloadURL):
		return errors.New(
			"--oidc-download-url: expected https://HOST[/PATH] without a password; http is for loopback addresses only")
	case !hasOIDCFlag && len(c.EmailDomains) == 0:
		return nil
	}
	requiredFlags := []struct{ flag, value string }{
		{"issuer", c.Issuer}, {"client-id", c.ClientID}, {"redirect-url", c.RedirectURL}, {"roles", o.roles},
	}
	for _, required := range requiredFlags {
		if required.value == "" {
			return fmt.Errorf("--oidc-%s is required with other --oidc flags", required.flag)
		}
	}
	if path, ok := securePath(c.Issuer); !ok || strings.Contains(path, "/.well-known/") {
		return errors.New(
			"--oidc-issuer: expected https://HOST[/PATH] without /.well-known/…; http is for loopback addresses only")
	}
	if path, ok := securePath(c.RedirectURL); !ok || path != signin.CallbackPath {
		return fmt.Errorf("--oidc-redirect-url: expected https://HOST%s; http is for loopback addresses only",
			signin.CallbackPath)
	}
	for _, domain := range c.EmailDomains {
		if !emailDomain.MatchString(domain) {
			return fmt.Errorf(
				"--oidc-email-domains %.80q: expected whole domains such as example.org, without @, * or spaces",
				domain)
		}
	}
	return nil
}

var emailDomain = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)

// securePath returns the path of a URL, and whether requests to the URL are safe from
// eavesdropping. They are safe if the URL uses https or a loopback host.
func securePath(text string) (path string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return "", false
	}
	return u.Path, outside.IsConfidential(u)
}

// isSecureLink reports whether text is a URL without credentials that uses https or a loopback
// host.
func isSecureLink(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && u.User == nil && outside.IsConfidential(u)
}

// open reads the files that the OIDC flags name. It does not contact the provider.
func (o *signInOptions) open(c *access.Config, log *slog.Logger) (_ signin.OIDC, err error) {
	cfg := o.oidc
	c.SessionDuration = o.duration
	if cfg.Issuer == "" {
		return cfg, nil
	}
	c.Users, err = access.OpenUserRoles(o.roles, log)
	if err != nil {
		return cfg, fmt.Errorf("--oidc-roles: %w", err)
	}
	if o.secretFile != "" {
		secret, err := reload.Watch("--oidc-client-secret-file", log, o.readSecret)
		if err != nil {
			return cfg, err
		}
		cfg.ClientSecret = secret.Current
	}
	if o.caFile != "" {
		cfg.Transport, err = reload.NewTransport("--oidc-ca-file", log, o.transport)
		if err != nil {
			return cfg, fmt.Errorf("--oidc-ca-file: %w", err)
		}
	}
	cfg.Transport = outside.Transport(cfg.Transport)
	return cfg, nil
}

func (o *signInOptions) readSecret(files *reload.Files) (string, error) {
	files.Add(o.secretFile)
	text, err := textfile.ReadDocument(o.secretFile)
	if err != nil {
		return "", fmt.Errorf("--oidc-client-secret-file: %w", err)
	}
	secret := strings.TrimSpace(string(text))
	if secret == "" || strings.Contains(secret, "\n") {
		return "", fmt.Errorf("--oidc-client-secret-file %s: expected one line with the secret", o.secretFile)
	}
	return secret, nil
}

func (o *signInOptions) transport(files *reload.Files) (reload.Transport, error) {
	files.Add(o.caFile)
	roots, err := textfile.ReadAuthorities(o.caFile)
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}, err
}
