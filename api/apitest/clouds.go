package apitest

import (
	"context"
	"errors"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

// Mask stands in for encryption. Applying it twice returns the original bytes.
func Mask(b []byte) []byte {
	masked := make([]byte, len(b))
	for i := range b {
		masked[i] = b[i] ^ 0xa5
	}
	return masked
}

// CloudSecrets stores the secrets of logical clouds with [Mask].
type CloudSecrets struct {
	// Propose is the node's Propose method.
	Propose func(context.Context, *fsmpb.Command) (any, error)
}

// PutCluster masks the kubeconfig and proposes the command that stores the Kubernetes cluster.
func (s CloudSecrets) PutCluster(
	ctx context.Context, put *fsmpb.PutObject, kubeconfig []byte, caller *fsmpb.Caller, requestID string,
) (*fsmpb.Object, error) {
	put.Object.GetCluster().Sealed = Mask(kubeconfig)
	value, err := s.Propose(ctx, &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(put)})
	o, _ := value.(*fsmpb.Object)
	return o, err
}

// PutProvider masks the settings for rsync (the deployment service of the orchestrator EMCO) and
// proposes the command that stores the cluster provider.
func (s CloudSecrets) PutProvider(
	ctx context.Context, put *fsmpb.PutObject, config []byte, caller *fsmpb.Caller, requestID string,
) (*fsmpb.Object, error) {
	put.Object.GetProvider().Rsync.Sealed = Mask(config)
	value, err := s.Propose(ctx, &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(put)})
	o, _ := value.(*fsmpb.Object)
	return o, err
}

// CloudKey returns the private key of a cloud.
func (CloudSecrets) CloudKey(_ context.Context, cloud *fsmpb.LogicalCloud) ([]byte, error) {
	if cloud.GetKey() == nil {
		return nil, errors.New("no key")
	}
	return Mask(cloud.GetKey().GetSealed()), nil
}

// InstallCloudKey stores the private key (PKCS#8, DER) for the present generation of a cloud.
func (s *State) InstallCloudKey(cloud *fsmpb.LogicalCloud, pkcs8 []byte, commonName string) {
	s.Must(fsmpb.NewCommand(&fsmpb.InstallCloudKey{
		Project: cloud.GetProject(), Cloud: cloud.GetMetadata().GetName(), Generation: cloud.GetGeneration(),
		Key: &fsmpb.CloudKey{Sealed: Mask(pkcs8), PublicKey: []byte{1}, Request: []byte{1}, CommonName: commonName},
	}))
}

// RequestCertificate records that the leader is about to create a CSR.
func (s *State) RequestCertificate(project, cloud, reference string) {
	row := s.View().Certificate(project, cloud, reference)
	s.Must(fsmpb.NewCommand(&fsmpb.RequestCertificates{
		Requests: []*fsmpb.CertificateRequest{{
			Project:    project,
			Cloud:      cloud,
			Reference:  reference,
			Generation: row.GetGeneration(),
			Round:      row.GetRound() + 1,
			Name:       "keysteward-" + reference,
		}},
	}))
}

// ObserveCertificate simulates the leader's report about a cloud's certificate or objects.
// reference selects the Kubernetes cluster that the report is about.
func (s *State) ObserveCertificate(
	project, cloud, reference string,
	kind fsmpb.CertificateObservation_Kind,
	change ...func(*fsmpb.CertificateObservation),
) {
	row := s.View().Certificate(project, cloud, reference)
	o := &fsmpb.CertificateObservation{
		Kind:       kind,
		Project:    project,
		Cloud:      cloud,
		Reference:  reference,
		Generation: row.GetGeneration(),
		Round:      row.GetRound(),
		RequestUid: "uid-" + reference,
		Revision:   row.GetWanted(),
	}
	for _, f := range change {
		f(o)
	}
	s.Must(fsmpb.NewCommand(&fsmpb.ObserveCertificates{
		Observations: []*fsmpb.CertificateObservation{o},
	}))
}

// NoClusters stands in for the leader's connections to Kubernetes clusters. No cluster is reachable
// through it.
type NoClusters struct{}

var errUnreachable = &controller.Problem{Code: controller.CodeUnreachable, Detail: "connection refused"}

// Check reports the cluster as unreachable.
func (NoClusters) Check(context.Context, string, string) controller.Report {
	return controller.Report{Problems: []*controller.Problem{errUnreachable}}
}

// Catalog returns nil, which means that the cluster's resources are unknown.
func (NoClusters) Catalog(context.Context, string, string, bool) *apiresources.Catalog { return nil }

// Token always fails, because the cluster is unreachable.
func (NoClusters) Token(context.Context, *fsmpb.Certificate) (string, error) {
	return "", errUnreachable
}

// MoveClouds reports the cluster as unreachable.
func (n NoClusters) MoveClouds(ctx context.Context, provider, cluster string, _ *fsmpb.Caller) controller.Report {
	return n.Check(ctx, provider, cluster)
}

// NamespaceFate cannot rule out a deletion, unless the namespace is to be kept.
func (NoClusters) NamespaceFate(
	_ context.Context, _ *fsm.View, _ *fsmpb.Certificate, o controller.RemovalOptions,
) controller.NamespaceFate {
	return controller.NamespaceFate{Deleted: !o.Keep, Reason: errUnreachable.Detail}
}
