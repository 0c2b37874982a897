package server

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// callerOptions are the flags about authentication, permissions and rate limits.
type callerOptions struct {
	tokenHashes, certRoles string
	renewedCert            string
	kubernetes, audience   string
	pods                   []string
	allowedNamespaces      []string
	rateLimit              int
	maxKeysPerPod          int
	assignmentsPublic      bool
}

func (o *callerOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&o.tokenHashes, "token-hashes", "",
		"file with names, roles and SHA-256 hashes of the initial access tokens; remove it once other tokens exist")
	f.StringVar(&o.certRoles, "cert-roles", "",
		"file that maps client certificates to names and roles (default: the certificate's common name is the "+
			"caller's name, and its organization keysteward:ROLE sets the role)")
	f.StringVar(&o.renewedCert, "renewed-client-cert", "",
		"file with a client certificate to monitor; keysteward status warns if the certificate is not renewed in "+
			"time, even if no client uses it")
	f.StringVar(&o.kubernetes, "kubernetes", "",
		"Kubernetes API that verifies pod tokens: in-cluster or a kubeconfig file; without it, pod tokens are rejected")
	f.StringSliceVar(&o.pods, "pods", nil, "pods that may request keys, as "+
		"NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote][:pool=NAME] (needs --kubernetes). * matches any name, "+
		"and the first matching entry applies. MAXKEYS defaults to --max-keys-per-pod. :remote restricts the "+
		"pods to the remote signer. :pool restricts them to the named pool, and can be repeated")
	f.StringSliceVar(&o.allowedNamespaces, "allowed-namespaces", nil,
		"namespaces from which pods may request keys, as a further limit on --pods; "+
			"with --witness kubernetes, only pods in these namespaces are watched (default: all)")
	f.StringVar(&o.audience, "pod-token-audience", "keysteward", "audience of the pods' projected tokens")
	f.IntVar(&o.rateLimit, "rate-limit", access.DefaultRateLimit,
		"maximum requests per second for each caller, with bursts of four times that number (0: no limit)")
	f.IntVar(&o.maxKeysPerPod, "max-keys-per-pod", validators.DefaultMaxKeysPerPod, "maximum keys per pod")
	f.BoolVar(&o.assignmentsPublic, "assignments-public", false, "serve /assignments without authentication")
}

func (o *callerOptions) check(statefulSet string) error {
	switch {
	case o.rateLimit < 0:
		return fmt.Errorf("--rate-limit %d is negative", o.rateLimit)
	case o.kubernetes != "" && len(o.pods) == 0 && statefulSet == "":
		return errors.New("--kubernetes needs --pods, which lists the pods that may request keys")
	case o.kubernetes == "" && len(o.pods) > 0:
		return errors.New("--pods needs --kubernetes, which verifies pod tokens")
	case o.kubernetes == "" && len(o.allowedNamespaces) > 0:
		return errors.New("--allowed-namespaces needs --kubernetes, which verifies pod tokens")
	case o.audience == "":
		return errors.New("--pod-token-audience is empty")
	}
	for _, namespace := range o.allowedNamespaces {
		if problems := validation.IsDNS1123Label(namespace); len(problems) > 0 {
			return fmt.Errorf("--allowed-namespaces %q: %s", namespace, problems[0])
		}
	}
	if _, err := access.ParsePodRules(o.pods, o.maxKeysPerPod); err != nil {
		return fmt.Errorf("--pods: %w", err)
	}
	return nil
}

// addTo adds the authentication settings to c. It opens the files that the flags specify.
func (o *callerOptions) addTo(c *access.Config, log *slog.Logger) (err error) {
	c.RateLimit = o.rateLimit
	if o.tokenHashes != "" {
		c.Tokens, err = access.OpenTokens(o.tokenHashes, log)
		if err != nil {
			return fmt.Errorf("--token-hashes: %w", err)
		}
	}
	if o.renewedCert != "" {
		c.Renewed, err = access.OpenRenewedCertificate(o.renewedCert, log)
		if err != nil {
			return fmt.Errorf("--renewed-client-cert: %w", err)
		}
	}
	if o.certRoles != "" {
		c.Certificates, err = access.OpenCertificateRoles(o.certRoles, log)
		if err != nil {
			return fmt.Errorf("--cert-roles: %w", err)
		}
	}
	return nil
}

// addPods lets pods authenticate with their tokens. It does nothing without --pods.
func (o *callerOptions) addPods(c *access.Config, server *components) (err error) {
	if len(o.pods) == 0 {
		return nil
	}
	c.AllowedNamespaces = o.allowedNamespaces
	c.Pods, err = access.ParsePodRules(o.pods, o.maxKeysPerPod)
	if err != nil {
		return fmt.Errorf("--pods: %w", err)
	}
	config, err := kubernetes.ConfigWithDialer(o.kubernetes, server.sockets.dialInMemory, server.log)
	if err != nil {
		return fmt.Errorf("--kubernetes: %w", err)
	}
	server.tokenReviewer, err = kubernetes.NewReviewer(config, o.audience, server.log)
	if err != nil {
		return fmt.Errorf("--kubernetes: %w", err)
	}
	server.podTokens = podtoken.NewCache(server.tokenReviewer, o.audience)
	c.PodTokens = server.podTokens
	return nil
}
