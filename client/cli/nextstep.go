package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/textfile"
)

// errorText returns the text of err. If the command sent no credentials, errorText replaces the
// servers' advice, because that advice is meant for other HTTP clients.
func errorText(cmd *cobra.Command, err error) string {
	p, refused := errors.AsType[*client.Problem](err)
	if refused && p.Type == client.TypeUnauthenticated && p.Detail != "" && cmd.Annotations[kit.Anonymous] != "" {
		return strings.Replace(err.Error(), p.Detail, "the servers need credentials, and this command has none", 1)
	}
	return err.Error()
}

// nextStep returns advice on what the user can do about an error of cmd. It is meant for errors
// whose own text gives no advice.
func nextStep(cmd *cobra.Command, err error) string {
	if exitCode(err) == ExitUsage {
		return fmt.Sprintf("see %s --help", cmd.CommandPath())
	}
	flagValue := func(flag string) string { return kit.FlagText(cmd, flag) }
	if client.IsType(err, client.TypeBeaconUnavailable) {
		return "check the beacon node that the servers' --beacon-api points to: see keysteward status"
	}
	problem, answered := errors.AsType[*client.Problem](err)
	fromGateway := answered && problem.Type == "about:blank"
	if fromGateway && problem.Status == http.StatusRequestEntityTooLarge {
		return "raise the gateway's limit on the size of requests, or give a node's own address as --server"
	}
	if errors.Is(err, client.ErrLeaderUnreachable) && serverCertificateStep(flagValue, err) == "" {
		return "add the leader's address to --server, or correct its --advertise-api; " +
			"followers forward requests only if they are unsealed and all nodes are upgraded"
	}
	if kit.UsesSSO(cmd) && isUserCommand(cmd) && client.IsType(err, client.TypeForbidden) {
		return "" // The refusal says whom to ask, and no other command or credential would help.
	}
	if cmd.Flags().Lookup("raft-tls-ca") != nil {
		// This is a server's command. The advice about credentials and certificates would name
		// flags that it does not have.
		return serverStep(flagValue, err)
	}
	if errors.Is(err, client.ErrUnavailable) && !answered && kit.ProxyStep(cmd) != "" {
		return cmp.Or(serverCertificateStep(flagValue, err), kit.ProxyStep(cmd))
	}
	return cmp.Or(contextStep(cmd, err), credentialStep(flagValue, err),
		serverCertificateStep(flagValue, err), serverStep(flagValue, err))
}

// isUserCommand reports whether the session of "login --sso" is enough for a command.
func isUserCommand(cmd *cobra.Command) bool {
	return slices.Contains([]string{"whoami", "kubeconfig get"}, kit.CommandPath(cmd))
}

// contextStep returns advice for errors about settings that came from a context, a variable or a
// prompt, and not from a flag.
func contextStep(cmd *cobra.Command, err error) string {
	name := cmd.Annotations[kit.UsedContext]
	dir := cmd.Annotations[kit.UsedLocalDir]
	from := cmd.Annotations[kit.CredentialsFrom]
	rejected := errors.Is(err, client.ErrToken) || client.IsType(err, client.TypeUnauthenticated)
	unreachable := errors.Is(err, client.ErrUnavailable) && !client.IsType(err, client.TypeNoLeader)
	contextRejected := rejected && from == kit.FlagContext
	switch {
	case rejected && kit.UsesSSO(cmd):
		return "sign in again: keysteward login " + name + " --sso"
	case kit.UsesSSO(cmd) && client.IsType(err, client.TypeForbidden):
		return "a sign-in with --sso only lets you get your own kubeconfigs: keysteward kubeconfig get --merge"
	case rejected && cmd.Annotations[kit.LoggedOut] != "":
		return fmt.Sprintf("context %s has no credentials: run keysteward login %s", name, name)
	case dir != "" && (unreachable || contextRejected):
		return fmt.Sprintf("context %s is the development cluster in %s: start it with keysteward-local or make run",
			name, dir)
	case unreachable && name != "":
		return fmt.Sprintf("check that the servers of context %s are running: see keysteward context list", name)
	case rejected && from == kit.FlagContext:
		return fmt.Sprintf(
			"the credentials of context %s may be expired or revoked: replace them with keysteward login %s",
			name, name)
	case rejected && from != "":
		return fmt.Sprintf("check %s: the token may be wrong, expired or revoked", from)
	}
	return ""
}

// credentialStep returns advice for errors about the caller's token or certificate.
func credentialStep(flagValue func(flag string) string, err error) string {
	op, _ := errors.AsType[*net.OpError](err)
	rejected := client.IsType(err, client.TypeUnauthenticated)
	token := flagValue("token-file")
	cert := flagValue("client-cert")
	switch {
	case errors.Is(err, client.ErrToken):
		return "--token-file must be a file that contains only an access token"
	case errors.Is(err, client.ErrCertificate):
		return "give a PEM certificate as --client-cert, and its private key as --client-key"
	case rejected && token != "":
		return fmt.Sprintf("check --token-file %s: the token may be wrong, expired or revoked", token)
	case rejected && cert == "":
		return "run keysteward login, or give an access token with --token-file, " +
			"or a certificate with --client-cert and --client-key"
	case rejected, op != nil && op.Op == "remote error" && cert != "":
		// A "remote error" is a TLS alert from the server.
		return clientCertificateStep(cert, flagValue("client-key"))
	case op != nil && op.Op == "remote error" && strings.Contains(op.Error(), "expired certificate"):
		return "the client certificate has expired: " + renewCertificate
	case client.IsType(err, client.TypeForbidden):
		return "use credentials with another role, namespace or project: see keysteward tokens create --help"
	}
	return ""
}

// serverCertificateStep returns advice for errors about TLS and the server's certificate.
func serverCertificateStep(flagValue func(flag string) string, err error) string {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "renew the server's certificate, or correct this machine's clock"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		if file := flagValue("ca-file"); file != "" {
			return fmt.Sprintf("check --ca-file %s: it lacks the CA of the server's certificate", file)
		}
		return "give the CA of the server's certificate with --ca-file"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "use a name from the server's certificate in --server"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "check --server: this port does not use TLS"
	}
	return ""
}

func serverStep(flagValue func(flag string) string, err error) string {
	switch {
	case client.IsType(err, client.TypeNoLeader):
		return "see keysteward cluster status for unreachable members"
	case client.IsType(err, "too-many-requests"):
		return "repeat the command later, or with a longer --timeout"
	case errors.Is(err, client.ErrUnavailable):
		return fmt.Sprintf("check that the servers are running and that --server %s is right",
			strings.Trim(flagValue("server"), "[]"))
	case errors.Is(err, fs.ErrPermission):
		return "change the file's owner or mode, or run the command as its owner"
	}
	return ""
}

const renewCertificate = "create a new certificate, for example with keysteward tls client. If you use the Helm " +
	"chart's administrator certificate, read the Secret RELEASE-admin again; if it was not renewed, see " +
	"Certificates in docs/start/kubernetes.md"

// clientCertificateStep explains why servers may reject a client certificate.
func clientCertificateStep(certificate, key string) string {
	pair, err := textfile.ReadKeyPair(certificate, key)
	if err == nil && time.Now().After(pair.Leaf.NotAfter) {
		return fmt.Sprintf("--client-cert %s expired at %s: %s",
			certificate, kit.TimeText(pair.Leaf.NotAfter), renewCertificate)
	}
	return fmt.Sprintf("check --client-cert %s: it must be issued by the CA that the servers accept (--tls-client-ca)",
		certificate)
}
