package checks

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var (
	CertificateExpiring = &Kind{
		Code: "certificate-expiring", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardCertificateNotRenewed", Runbook: "a-certificate-has-expired",
		When: "a member's TLS certificate expires soon or has expired, or its new files are invalid",
	}
	CallerCertificate = &Kind{
		Code: "caller-certificate", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardCertificateNotRenewed", Runbook: "a-certificate-has-expired",
		When: "a [client certificate in use](../operate/access.md#client-certificates) at the API, " +
			"such as the administrator's, is in the last sixth of its life or has expired",
	}
	ClientCertificate = &Kind{
		Code: "client-certificate", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "a-certificate-has-expired",
		When: "within the last 10 minutes, " +
			"a validator has sent a client certificate that is in the last sixth of its life",
	}
)

const renewalAdvice = "If you use the Helm chart, its certificate renewal has failed: " +
	"see docs/start/kubernetes.md#certificates."

var memberCertificates = Check{Kinds: []*Kind{CertificateExpiring}, Find: memberCertificateItems}

func memberCertificateItems(f *facts.Facts) (items []Item) {
	for m, r := range f.Reachable() {
		if r.CertificateWarning == "" {
			continue
		}
		items = append(items, Item{
			Kind:   CertificateExpiring,
			Object: m.ID,
			Title:  m.Name + " needs a new certificate",
			Grace:  memberGrace,
			Text:   withReason("Clients cannot connect to a node whose certificate has expired", r.CertificateWarning),
			Action: "Replace the files. The node reloads them. " + renewalAdvice,
		})
	}
	return items
}

var callerCertificates = Check{Kinds: []*Kind{CallerCertificate, ClientCertificate}, Find: certificateItems}

// certificateItems returns the items about the client certificates of validators, and of the API's
// other callers.
func certificateItems(f *facts.Facts) []Item {
	ofValidators := clientCertificateItems(f)
	var items []Item
	for _, c := range f.ExpiringCertificates {
		if slices.ContainsFunc(ofValidators, func(it Item) bool { return it.Object == c.Serial }) {
			continue
		}
		state := " expires soon"
		if f.At.After(c.Expires) {
			state = " has expired"
		}
		it := Item{
			Kind: CallerCertificate, Scope: scope.Certificate(c), Since: c.Notice(),
			Title: "Certificate of " + string(c.Role) + " " + c.Name + state,
			Text: "Its holder has no access after " + format.Time(c.Expires) +
				". It was last used at " + format.Time(c.Last) + ".",
			Action: "Issue a new one with " + access.RenewCertificate + ".",
		}
		if c.FromFile {
			it.Text = "It has not been renewed. Its holder has no access after " + format.Time(c.Expires) + "."
			it.Action = "Repair the program that renews it. " + renewalAdvice
		}
		items = append(items, it)
	}
	return append(items, ofValidators...)
}

// clientCertificateItems returns an attention item for each expiring client certificate that a
// validator uses. A certificate is listed once, even if several members report it.
func clientCertificateItems(f *facts.Facts) (items []Item) {
	bySerial := make(map[string]access.CertificateUse)
	for _, report := range f.Reachable() {
		for _, c := range report.Uses.Certificates {
			bySerial[c.Serial] = c
		}
	}
	for _, c := range bySerial {
		items = append(items, Item{
			Kind:   ClientCertificate,
			Object: c.Serial,
			Title:  "Validator client " + c.Name + " needs a new certificate",
			Text: "Its client certificate is valid until " + format.Time(c.Expires) +
				". After that, the validator client gets no signatures.",
			Action: "Issue a new one, for example with keysteward tls client, " +
				"and replace the files. signer-proxy reloads them.",
		})
	}
	return items
}
