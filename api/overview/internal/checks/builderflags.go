package checks

import (
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/signer"
)

const (
	vero = "Vero"
	// usualCapFlag sets maxExecutionPaymentGwei in most clients.
	usualCapFlag = "--builder-max-execution-payment"
)

// builderFlags has the flags with which each validator client takes its builders and their cap.
// The names are those that signer-proxy reports.
var builderFlags = map[string][]string{
	"Grandine":    {"--payload-builder-urls", "--default-builder-max-execution-payment", "--allow-trusted-payments"},
	"Lighthouse":  {"--builder-urls", usualCapFlag},
	"Lodestar":    {"--builder.urls", "--builder.maxExecutionPayment", "--allowDangerousTrustedPayments"},
	signer.Nimbus: {"--payload-builder", "--payload-builder-url", usualCapFlag},
	"Prysm":       {"--builder-urls", usualCapFlag},
	"Teku":        {"--builder-urls", usualCapFlag},
	vero:          {"--builder-urls", usualCapFlag},
}

// ownBuildersAdvice says how to give builders to a validator client without the proxy. The proxy
// cannot see the client's flags, so it needs a flag of its own to stop reporting them as missing.
func ownBuildersAdvice(client string) string {
	const then = ", and then start its signer-proxy with --own-builders."
	flags, known := builderFlags[client]
	if !known {
		return "Give the client its builders and their cap with its own flags (--builder-urls; " +
			"in Lodestar --builder.urls, in Nimbus --payload-builder-url, in Grandine --payload-builder-urls)" + then
	}
	list := strings.Join(flags, ", ")
	return "Give " + client + " its builders and their cap with its own flags (" + list + ")" + then
}

// onlyOwnBuildersAdvice is the advice for a validator client that takes no builders from the proxy.
func onlyOwnBuildersAdvice(client string) string {
	if client == vero || client == signer.Nimbus {
		return ownBuildersAdvice(client)
	}
	return ownBuildersAdvice(client) +
		" Check its version first: except for Vero and Nimbus, current releases take builders from the proxy."
}
