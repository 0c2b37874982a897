package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/cluster/deploy/secrets"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// namespaceFile is where a pod finds the name of its namespace.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

const initSecretsHelp = `Create the missing Secrets of a cluster in Kubernetes: the key-encryption key
(--kek), the certificates of the nodes (--api-tls, --raft-tls) with a CA for each
(PREFIX-api-ca, PREFIX-raft-ca), and the certificate of a first admin (--admin, in
PREFIX-admin).

It is safe to repeat this command. The only change that it makes to an existing
Secret is to add missing names of --hosts to a certificate that it created. A deleted
certificate is issued again by the same CA. A deleted key-encryption key is not created
again, since a new one could not decrypt anything. Neither is a CA while one of its
certificates exists. Secrets in --given must exist.

The Helm chart and the kustomize base run this command as a Job.`

const renewCertificatesHelp = `Renew the certificates that init-secrets has created, once they are in the last
third of their lifetime, have expired, or lack a name from --hosts or
--api-names. Use the same flags as for init-secrets.

Each certificate gets a new key, is issued by the same CA, and keeps its host
names. Nodes use it without a restart. No Secret is created or deleted, and
Secrets that another party manages are never changed.

The Helm chart and the kustomize base run this command as a CronJob.`

func newInitSecretsCommand() *cobra.Command {
	work := func(ctx context.Context, client secrets.Patcher, p secrets.Plan, now time.Time, out io.Writer) error {
		if err := secrets.Ensure(ctx, client, p, now, out); err != nil {
			return err
		}
		return secrets.AddNodeHosts(ctx, client, p, now, out)
	}
	cmd := newSecretsCommand(work)
	cmd.Use = "init-secrets --kubernetes in-cluster|FILE"
	cmd.Short = "Create the missing Secrets of a cluster in Kubernetes"
	cmd.Long = initSecretsHelp
	cmd.Example = "  keysteward server init-secrets --kubernetes ~/.kube/config --namespace keysteward --admin admin"
	return cmd
}

func newRenewCertificatesCommand() *cobra.Command {
	cmd := newSecretsCommand(secrets.Renew)
	cmd.Use = "renew-certificates --kubernetes in-cluster|FILE"
	cmd.Short = "Renew the certificates of a cluster in Kubernetes"
	cmd.Long = renewCertificatesHelp
	cmd.Example = "  keysteward server renew-certificates " +
		"--kubernetes ~/.kube/config --namespace keysteward --admin admin"
	return cmd
}

// secretsJob is one run of a command that creates or renews Secrets.
type secretsJob struct {
	work                  func(context.Context, secrets.Patcher, secrets.Plan, time.Time, io.Writer) error
	plan                  secrets.Plan
	caCopy                secrets.CACopy
	kubernetes, namespace string
}

func (j *secretsJob) copiesCA() bool { return j.caCopy != secrets.CACopy{} }

func (j *secretsJob) check() error {
	if (j.caCopy.Secret == "") != (j.caCopy.ConfigMap == "") {
		return errors.New("--copy-ca-from and --copy-ca-to must be set together")
	}
	if j.copiesCA() && j.plan.IsEmpty() {
		return nil
	}
	return j.plan.Check()
}

func (j *secretsJob) run(cmd *cobra.Command, _ []string) error {
	if err := j.check(); err != nil {
		return cli.UsageError(err)
	}
	namespace := j.namespace
	if namespace == "" {
		text, err := os.ReadFile(namespaceFile)
		if err != nil {
			return cli.UsageError(errors.New("--namespace is required outside of a pod"))
		}
		namespace = strings.TrimSpace(string(text))
	}
	config, err := kubernetes.Config(j.kubernetes, nil)
	if err != nil {
		return cli.UsageError(fmt.Errorf("--kubernetes: %w", err))
	}
	client, err := kubeclient.NewCore(config, nil)
	if err != nil {
		return fmt.Errorf("--kubernetes: %w", err)
	}
	var report strings.Builder
	out := io.MultiWriter(cmd.OutOrStdout(), &report)
	if !j.plan.IsEmpty() {
		err = j.work(cmd.Context(), client.Secrets(namespace), j.plan, time.Now(), out)
	}
	// The CA is copied even after an error. A renewal can fail because the CA was replaced, and
	// that is exactly when the copy needs an update.
	if j.copiesCA() {
		copyErr := j.caCopy.Update(cmd.Context(), client.Secrets(namespace), client.ConfigMaps(namespace), out)
		err = errors.Join(err, copyErr)
	}
	steps := strings.FieldsFunc(report.String(), func(r rune) bool { return r == '\n' })
	cli.SetResult(cmd, map[string]any{"namespace": namespace, "steps": steps})
	return err
}

// newSecretsCommand returns a command whose flags describe the Secrets of a cluster.
func newSecretsCommand(
	work func(context.Context, secrets.Patcher, secrets.Plan, time.Time, io.Writer) error,
) *cobra.Command {
	job := &secretsJob{work: work}
	plan := &job.plan
	cmd := &cobra.Command{Args: cobra.NoArgs, RunE: job.run}
	f := cmd.Flags()
	f.StringVar(&job.kubernetes, "kubernetes", kubernetes.InCluster, "Kubernetes API: in-cluster or a kubeconfig file")
	f.StringVar(&job.namespace, "namespace", "", "namespace of the Secrets (default: the pod's)")
	f.StringVar(&plan.Prefix, "prefix", "keysteward", "name prefix for the Secrets that no other flag names")
	f.StringVar(&plan.KEK, "kek", "", "Secret for the key-encryption key (default: none)")
	f.StringVar(&plan.APITLS, "api-tls", "", "Secret for the API certificate (default: none)")
	f.StringVar(&plan.RaftTLS, "raft-tls", "",
		"Secret for the certificate for connections between members (default: none)")
	f.StringSliceVar(&plan.Given, "given", nil,
		"Secrets named in other flags that you provide yourself; if one of them is missing, nothing is created")
	f.StringSliceVar(&plan.Hosts, "hosts", nil, "host names of all nodes")
	f.StringSliceVar(&plan.APINames, "api-names", nil, "additional host names of the API, such as those of Services")
	f.DurationVar(&plan.Lifetime, "lifetime", pki.Lifetime, "validity of the nodes' certificates")
	f.StringVar(&plan.Admin, "admin", "", "name of the first admin (default: none)")
	f.DurationVar(&plan.AdminLifetime, "admin-lifetime", 90*24*time.Hour, "validity of the admin's certificate")
	f.StringVar(&job.caCopy.Secret, "copy-ca-from", "", "Secret whose ca.crt is copied for a Gateway (default: none)")
	f.StringVar(&job.caCopy.ConfigMap, "copy-ca-to", "",
		"existing ConfigMap to which the CA of --copy-ca-from is copied")
	return cmd
}
