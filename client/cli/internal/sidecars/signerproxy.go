package sidecars

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/outside"
)

type signerProxyFlags struct {
	client.Config

	listen, podUID string
	namespace, pod string
	anyAddress     bool
	verbose        bool

	share             signerproxy.ShareConfig
	health, keyFile   string
	operations, leave bool
}

// defaultSignerListen is the default address of the proxy. Generated configurations of validator
// clients use the same default.
const defaultSignerListen = "127.0.0.1:9000"

func SignerProxyCommand(a *kit.App) *cobra.Command {
	f := &signerProxyFlags{}
	cmd := &cobra.Command{
		Use:   "signer-proxy --signer URL,… --token-file FILE",
		Short: "Forward a validator client's signing requests to the cluster",
		Long: `Forward a validator client's signing requests to the cluster. Run this command as a
sidecar of the validator client, which then uses ` + defaultSignerURL + ` as its
Web3Signer.

Validator clients send no token and do not repeat a failed request. The proxy
adds the token, and tries the next node if a node does not answer or fails, for
up to 2.5 s in total. This is safe: the cluster never signs two conflicting
messages. Requests are limited to 32 MiB.

A pod authenticates with its projected service-account token. Outside
Kubernetes, use an access token for this pod (keysteward tokens create --pod) or
a client certificate, and give the --pod-uid that requested the keys. Every
answer other than 200 is logged with its reason, at most once in 10 s for each
status.

With --pool, the pod joins a shared pool and is assigned a share of its keys.
Without --pool, the pod's share is its allocation. With --keymanager-url, the
proxy keeps the validator client's keys in sync with that share, and applies the
pool's fee recipient, gas limit, graffiti and builders to them. Without that
URL, the validator client must poll the proxy for its public keys.

After a stop signal, the proxy of a shared pool keeps signing until other pods
serve its keys, for at most four epochs. Stop the validator client only after
the proxy has exited. A second signal ends the proxy at once.

Any program that can reach --listen can sign with the pod's keys. It must
therefore be a loopback address, unless you give --listen-any-address. Requests
with an Origin header are refused, so that a web page cannot sign.`,
		Example: `  keysteward signer-proxy --signer https://n1:9000,https://n2:9000,https://n3:9000 \
    --token-file /var/run/secrets/keysteward/token --ca-file ca.crt
  keysteward signer-proxy --signer https://n1:9000,https://n2:9000,https://n3:9000 \
    --token-file token --pool lido --pod validator-1 \
    --keymanager-url http://127.0.0.1:5062 --keymanager-token-file api-token.txt`,
		Args: kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Servers, "signer", nil,
		"URLs of the nodes' --signer-addr, separated by commas; the next one is used if one fails (required)")
	flags.StringVar(&f.TokenFile, "token-file", "",
		"file with the pod's service-account token, or with an access token")
	flags.StringVar(&f.podUID, "pod-uid", "",
		"UID of the pod that holds the keys (not needed with that pod's service-account token, or with --pool)")
	flags.StringVar(&f.pod, "pod", "",
		"name of the pod; needed with --pool outside Kubernetes, or if other pods have the same --pod-uid")
	flags.StringVarP(&f.namespace, "namespace", "n", "default", "namespace of --pod")
	// For backward compatibility, --pod does not take its default from KEYSTEWARD_POD. Existing
	// sidecars may set that variable for other commands, and it must not affect the proxy.
	kit.WithoutVariable(cmd, "pod")
	flags.StringVar(&f.CAFile, "ca-file", "",
		"PEM file with the CAs of the nodes' certificates (default: the system's)")
	flags.StringVar(&f.CertFile, "client-cert", "",
		"PEM file with a client certificate, instead of a token (needs --client-key)")
	flags.StringVar(&f.KeyFile, "client-key", "", "PEM file with the private key of --client-cert")
	flags.StringVar(&f.listen, "listen", defaultSignerListen, "listen address for the validator client")
	flags.BoolVar(&f.anyAddress, "listen-any-address", false,
		"accept a --listen address other than loopback: everyone who can reach it can sign with the pod's keys")
	flags.BoolVarP(&f.verbose, "verbose", "v", false, "log every failed attempt")
	flags.StringVar(&f.keyFile, "create-key-file", "",
		"create this empty file if it is missing, then exit; Prysm needs one as --validators-external-signer-key-file")
	kit.WithoutVariable(cmd, "create-key-file")
	f.addShareFlags(cmd)
	fileFlags := []string{
		"token-file", "ca-file", "client-cert", "client-key", "keymanager-token-file",
		"keymanager-ca-file", "create-key-file",
	}
	for _, name := range fileFlags {
		_ = cmd.MarkFlagFilename(name)
	}
	return cmd
}

func (f *signerProxyFlags) check(cmd *cobra.Command) error {
	if err := kit.RequireFlags(cmd, "signer"); err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(f.listen)
	if err != nil {
		return kit.Usagef("--listen %q: expected HOST:PORT", f.listen)
	}
	if !f.anyAddress && !outside.IsLoopback(host) {
		return kit.Usagef("--listen %s: everyone who can reach this address could sign "+
			"with the pod's keys: use a loopback address such as %s, or add --listen-any-address",
			f.listen, defaultSignerListen)
	}
	if (f.CertFile == "") != (f.KeyFile == "") {
		return kit.Usagef("--client-cert and --client-key must be given together")
	}
	if f.podUID != "" {
		if err := client.CheckPodUID(f.podUID); err != nil {
			return err
		}
	}
	// The token file is checked only if it exists and is not empty. The validator client may not
	// have written it yet.
	if info, err := os.Stat(f.share.KeymanagerTokenFile); err == nil && info.Size() > 0 {
		if _, err := signerproxy.ReadKeymanagerToken(f.share.KeymanagerTokenFile); err != nil {
			return fmt.Errorf("--keymanager-token-file: %w", err)
		}
	}
	if (f.share.KeymanagerURL == "") != (f.share.KeymanagerTokenFile == "") {
		return kit.Usagef("--keymanager-url and --keymanager-token-file must be given together")
	}
	if f.share.KeymanagerCAFile != "" && f.share.KeymanagerURL == "" {
		return kit.Usagef("--keymanager-ca-file needs --keymanager-url")
	}
	if f.TokenFile == "" && f.CertFile == "" {
		return kit.Usagef("--token-file is required, unless there is a --client-cert")
	}
	return f.identify(cmd)
}

// identify determines the pod on whose behalf the proxy sends requests.
func (f *signerProxyFlags) identify(cmd *cobra.Command) (err error) {
	var token client.Token
	if f.TokenFile != "" {
		token, err = client.ReadToken(f.TokenFile)
		if err != nil {
			return err
		}
	}
	switch _, isPodToken := client.PodOfToken(token); {
	case f.operations:
		hasPodFlag := cmp.Or(f.podUID, f.pod, f.share.Pool, f.share.KeymanagerURL) != ""
		if isPodToken || hasPodFlag {
			return kit.Usagef("--operations is for tools, not pods: " +
				"use an access token, and omit --pod, --pod-uid, --pool and --keymanager-url")
		}
	case isPodToken:
		f.share.Node = cmp.Or(f.share.Node, nodeOfToken(token))
	case f.share.Pool != "":
		if f.pod == "" {
			return kit.Usagef(
				"--pod is required with --pool, unless --token-file is the service-account token of a pod")
		}
		// Derive the default UID from the names of the pool, the namespace and the pod. A restarted
		// proxy then has the same UID, and is assigned the same keys.
		f.podUID = cmp.Or(f.podUID, fmt.Sprintf("%.16x", sha256.Sum256([]byte(f.share.Pool+"/"+f.namespace+"/"+f.pod))))
		return client.CheckPod(f.namespace, f.pod)
	case f.TokenFile == "":
		return kit.RequireFlags(cmd, "pod-uid")
	case f.podUID == "":
		return kit.Usagef("--pod-uid is required, because %s is not the service-account token of a pod", f.TokenFile)
	}
	return nil
}

func (f *signerProxyFlags) run(cmd *cobra.Command, _ *kit.App) error {
	if f.keyFile != "" {
		return createKeyFile(f.keyFile)
	}
	if f.leave {
		return f.askToLeave(cmd)
	}
	if err := f.check(cmd); err != nil {
		return err
	}
	level := slog.LevelInfo
	if f.verbose {
		level = slog.LevelDebug
	}
	queue := logqueue.New(cmd.ErrOrStderr(), logqueue.Text(level))
	defer queue.Flush()
	log := queue.Logger()
	config := signerproxy.Config{Client: f.Config, PodUID: f.podUID, Namespace: f.namespace, Pod: f.pod, Logger: log}
	if f.share.Pool != "" || f.share.KeymanagerURL != "" {
		f.share.SignerURL = cmp.Or(f.share.SignerURL, f.localURL())
		config.Share = &f.share
	}
	proxy, err := signerproxy.New(config)
	if err != nil {
		return err
	}
	if f.health != "" {
		listener, err := new(net.ListenConfig).Listen(cmd.Context(), "tcp", f.health)
		if err != nil {
			return fmt.Errorf("--health: %w", err)
		}
		health := &http.Server{Handler: proxy.Health(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
		go func() { _ = health.Serve(listener) }()
		defer func() { _ = health.Close() }()
	}
	listener, err := new(net.ListenConfig).Listen(cmd.Context(), "tcp", f.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	log.Info("signer proxy started", "listen", listener.Addr().String(), "signers", f.Servers)
	return proxy.Serve(cmd.Context(), listener)
}

// createKeyFile creates an empty file if it is missing. An init container cannot use a shell for
// that, because our image has none, and neither do the images of some validator clients.
func createKeyFile(path string) error {
	file, err := os.OpenFile(filepath.Clean(path), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("--create-key-file: %w", err)
	}
	return file.Close()
}

// addShareFlags adds the flags about the pod's share, which is the set of keys that it serves.
func (f *signerProxyFlags) addShareFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Var(onePool{&f.share.Pool}, "pool", "shared pool to join; a proxy serves one pool")
	flags.BoolVar(&f.share.LoadBalanced, "load-balanced", false,
		"--signer is a load balancer in front of all nodes, so keysteward status need not warn of too few addresses")
	flags.StringVar(&f.share.Node, "node", "",
		"name of the machine on which the pod runs; pods that serve the same key are chosen from different "+
			"machines (default: from the pod's token)")
	flags.StringVar(&f.share.Group, "group", "",
		"group of the pod, from the pool's shared.groups; pods that serve the same key are chosen from different "+
			"groups")
	flags.StringVar(&f.share.KeymanagerURL, "keymanager-url", "",
		"URL of the validator client's keymanager API, to add and remove its keys")
	flags.StringVar(&f.share.KeymanagerTokenFile, "keymanager-token-file", "",
		"file with the token of the keymanager API; it need not exist yet")
	flags.StringVar(&f.share.KeymanagerCAFile, "keymanager-ca-file", "",
		"PEM or DER file with the certificate or CA of the keymanager API (default: the system's CAs)")
	flags.BoolVar(&f.share.OwnBuilders, "own-builders", false,
		"do not set or check the pool's builders, because the validator client has them from its own flags")
	flags.StringVar(&f.share.SignerURL, "signer-url", "",
		"URL at which the validator client reaches this proxy (default: from --listen)")
	flags.StringVar(&f.health, "health", "",
		"listen address for the read-only endpoints /readyz, /covered and /metrics")
	flags.BoolVar(&f.leave, "leave", false,
		"make the proxy at --listen leave its pool, and wait until it is safe to stop the validator client")
	flags.BoolVar(&f.operations, "operations", false,
		"forward requests without naming a pod, so that tools can sign exits and deposits "+
			"(needs --signer-operations on the servers)")
	// These flags ignore their environment variables. KEYSTEWARD_POOL, for example, may be set to a
	// pool that is not shared.
	for _, name := range []string{"pool", "leave", "operations"} {
		kit.WithoutVariable(cmd, name)
	}
}

// onePool is the value of --pool. It refuses a second pool, which would silently replace the first
// and leave its keys without a client.
type onePool struct{ name *string }

func (p onePool) String() string { return *p.name }

func (onePool) Type() string { return "string" }

func (p onePool) Set(name string) error {
	if strings.Contains(name, ",") || (*p.name != "" && *p.name != name) {
		return errors.New("a proxy serves only one pool: run one for each pool, with its own --listen and --pod")
	}
	*p.name = name
	return nil
}

// localURL returns the URL at which programs on the same machine reach the proxy.
func (f *signerProxyFlags) localURL() string {
	host, port, _ := net.SplitHostPort(f.listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return "http://" + net.JoinHostPort(host, port)
}

// askToLeave asks a running proxy to leave its pool. A preStop hook needs this command, because the
// image has no other HTTP client.
func (f *signerProxyFlags) askToLeave(cmd *cobra.Command) error {
	request, err := http.NewRequestWithContext(cmd.Context(), http.MethodPost, f.localURL()+signerproxy.LeavePath, nil)
	if err != nil {
		return kit.Usagef("--listen %q: expected HOST:PORT", f.listen)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("no proxy answers at --listen %s: %w", f.listen, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the proxy at %s answered %s: it was started without --pool", f.listen, response.Status)
	}
	_, err = io.Copy(cmd.OutOrStdout(), response.Body)
	return err
}

// nodeOfToken returns the Kubernetes node in a pod's service-account token, if it names one.
func nodeOfToken(token client.Token) string {
	var claims struct {
		Kubernetes struct{ Node struct{ Name string } } `json:"kubernetes.io"`
	}
	payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(string(token), ".")[1])
	_ = json.Unmarshal(payload, &claims)
	return claims.Kubernetes.Node.Name
}
