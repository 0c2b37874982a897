package secrets

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/client/pki"
)

// ErrPlan is wrapped by all errors about a plan.
var ErrPlan = errors.New("invalid plan")

// Plan lists the wanted Secrets. Empty names are skipped.
type Plan struct {
	// Prefix is the first part of the names of the Secrets PREFIX-init, PREFIX-api-ca,
	// PREFIX-raft-ca and PREFIX-admin.
	Prefix string
	// KEK names the Secret with the key-encryption key, which is 64 hex digits in the field `kek`.
	KEK string
	// APITLS and RaftTLS name the Secrets with the nodes' certificates. They have the type
	// kubernetes.io/tls and also a field ca.crt.
	APITLS, RaftTLS string
	// Hosts are the host names of all nodes. They go into both the API certificate and the Raft
	// certificate. APINames are additional names for the API certificate only.
	Hosts, APINames []string
	// Lifetime is how long the nodes' certificates are valid.
	Lifetime time.Duration
	// Admin is the name of the first admin. That admin's certificate is stored in the Secret
	// PREFIX-admin.
	Admin         string
	AdminLifetime time.Duration
	// Given lists the Secrets that the operator provides. They must already exist. Each entry must
	// be one of the Secret names in the fields KEK, APITLS and RaftTLS.
	Given []string
}

// Check validates the plan. Its errors wrap [ErrPlan].
func (p Plan) Check() error {
	nodes := p.APITLS != "" || p.RaftTLS != ""
	switch {
	case p.Prefix == "" || p.IsEmpty():
		return fmt.Errorf("%w: no Secrets requested", ErrPlan)
	case nodes && len(p.Hosts) == 0:
		return fmt.Errorf("%w: node certificates need host names", ErrPlan)
	case nodes && p.Lifetime <= 0, p.Admin != "" && p.AdminLifetime <= 0:
		return fmt.Errorf("%w: certificate lifetimes must be above 0", ErrPlan)
	}
	return p.checkNames()
}

// IsEmpty reports whether the plan names no Secret.
func (p Plan) IsEmpty() bool {
	return p.KEK == "" && p.APITLS == "" && p.RaftTLS == "" && p.Admin == "" && len(p.Given) == 0
}

func (p Plan) checkNames() error {
	for _, name := range []string{p.initSecretName(), p.KEK, p.APITLS, p.RaftTLS} {
		if problems := validation.IsDNS1123Subdomain(name); name != "" && len(problems) > 0 {
			return fmt.Errorf("%w: invalid Secret name %q: %s", ErrPlan, name, problems[0])
		}
	}
	for _, name := range p.Given {
		if name == "" || !slices.Contains([]string{p.KEK, p.APITLS, p.RaftTLS}, name) {
			return fmt.Errorf("%w: given Secret %q is not part of the plan", ErrPlan, name)
		}
	}
	if p.Admin == "" {
		return nil
	}
	if _, err := p.admin(); err != nil {
		return fmt.Errorf("%w: %w", ErrPlan, err)
	}
	return nil
}

func (p Plan) initSecretName() string { return p.Prefix + "-init" }

func (p Plan) admin() (pki.Caller, error) {
	return pki.ParseCaller(p.Admin + "=admin")
}

// certificate describes one certificate of a [Plan].
type certificate struct {
	// secret is the name of the Secret with the certificate.
	secret string
	// caSecret is the name of the Secret with the CA that issues the certificate.
	caSecret string
	// caName is the common name of the issuing CA.
	caName  string
	request pki.Request
}

func (p Plan) certificates() ([]certificate, error) {
	api := p.Prefix + "-api-ca"
	raft := p.Prefix + "-raft-ca"
	var list []certificate
	if p.APITLS != "" {
		hosts := append(append([]string(nil), p.Hosts...), p.APINames...)
		list = append(list, certificate{
			p.APITLS, api, pki.APIAuthority,
			pki.Request{Name: p.Prefix, Hosts: hosts, Server: true, Lifetime: p.Lifetime},
		})
	}
	if p.RaftTLS != "" {
		list = append(list, certificate{
			p.RaftTLS, raft, pki.RaftAuthority,
			pki.Request{Name: p.Prefix, Hosts: p.Hosts, Server: true, Client: true, Lifetime: p.Lifetime},
		})
	}
	if p.Admin != "" {
		caller, err := p.admin()
		if err != nil {
			return nil, err
		}
		list = append(list, certificate{p.Prefix + "-admin", api, pki.APIAuthority, caller.Request(p.AdminLifetime)})
	}
	return list, nil
}
