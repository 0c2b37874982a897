package clienttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// kubernetes simulates all Kubernetes clusters, and the leader's controller for logical clouds. The
// fake controller runs whenever a client reads the status or the kubeconfig of a cloud.
type kubernetes struct {
	key       *ecdsa.PrivateKey
	authority *x509.Certificate
	serial    int64
	// readsUntilReady is how many times a client must read a cloud before the cloud stops being
	// pending. A negative number means forever.
	readsUntilReady int
	reason          wire.WaitReason
	// reads counts how many times clients have read a cloud, for each revision of the cloud's plan.
	reads map[uint64]int
}

func newKubernetes() (*kubernetes, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	k := &kubernetes{key: key, reads: map[uint64]int{}, authority: &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "fake-kubernetes"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().AddDate(1, 0, 0),
		KeyUsage:              x509.KeyUsageCertSign,
	}}
	der, err := x509.CreateCertificate(rand.Reader, k.authority, k.authority, key.Public(), key)
	if err != nil {
		return nil, err
	}
	k.authority, err = x509.ParseCertificate(der)
	return k, err
}

// Registered returns the kubeconfig with which a Kubernetes cluster was registered.
func (c *Cluster) Registered(provider, cluster string) kubeconfig.Cluster {
	registered, err := kubeconfig.Parse(apitest.Mask(c.state.View().KubernetesCluster(provider, cluster).GetSealed()))
	if err != nil {
		// The cluster is not registered.
		return kubeconfig.Cluster{}
	}
	return registered
}

// ClientAuthority returns the CA of client certificates.
func (c *Cluster) ClientAuthority() *x509.Certificate { return c.kubernetes.authority }

// Await keeps logical clouds pending, with the given reason, until clients have read a cloud's
// status or kubeconfig the given number of times. A negative number means forever.
func (c *Cluster) Await(reads int, reason wire.WaitReason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kubernetes.readsUntilReady = reads
	c.kubernetes.reason = reason
}

// Turns returns the generation of a logical cloud. It is 0 before the cloud is first instantiated.
func (c *Cluster) Turns(project, cloud string) int64 {
	return int64(c.state.View().Cloud(project, cloud).GetGeneration()) //nolint:gosec // small
}

// reconcileAndServe runs the fake controller if this node is the leader, and then answers the
// request.
func (m member) reconcileAndServe(w http.ResponseWriter, r *http.Request) {
	if m.Leads() {
		m.c.reconcile(r.PathValue("project"), r.PathValue("cloud"))
	}
	m.serveWithoutWaiting(w, r)
}

func (c *Cluster) reconcile(project, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cloud := c.state.View().Cloud(project, name)
	if cloud.GetPlan() == nil || cloud.GetAdmin() {
		return
	}
	k := c.kubernetes
	revision := cloud.GetPlan().GetRevision()
	k.reads[revision]++
	if fsm.IsUp(cloud) && cloud.GetKey() == nil {
		c.makeKey(cloud)
	}
	for _, row := range slices.Collect(c.state.View().Certificates(project, name)) {
		c.advance(row, k.readsUntilReady < 0 || k.reads[revision] <= k.readsUntilReady)
	}
}

func (c *Cluster) makeKey(cloud *fsmpb.LogicalCloud) {
	key, err := certificate.GenerateKey(certificate.Algorithm(cloud.GetAlgorithm()))
	if err != nil {
		panic(err)
	}
	name := certificate.CommonName(ClusterID, cloud.GetProject(), cloud.GetMetadata().GetName(),
		cloud.GetUser(), cloud.GetGeneration())
	c.state.InstallCloudKey(cloud, key.PKCS8(), name)
}

// advance takes a logical cloud through its steps in one Kubernetes cluster, until it is ready or
// has to wait.
func (c *Cluster) advance(row *fsmpb.Certificate, waits bool) {
	observe := func(kind fsmpb.CertificateObservation_Kind, change ...func(*fsmpb.CertificateObservation)) {
		c.state.ObserveCertificate(row.GetProject(), row.GetCloud(), row.GetReference(), kind, change...)
	}
	why := func(o *fsmpb.CertificateObservation) {
		o.Code = c.kubernetes.reason.Code
		o.Detail = c.kubernetes.reason.Message
	}
	state := row.GetState()
	if state == fsmpb.CertificateState_CERTIFICATE_STATE_WANTED && !row.GetRemoving() {
		c.state.RequestCertificate(row.GetProject(), row.GetCloud(), row.GetReference())
		observe(fsmpb.CertificateObservation_KIND_APPROVED)
	}
	issued := state == fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED
	switch {
	case row.GetRemoved(), issued && row.GetApplied() >= row.GetWanted(),
		state == fsmpb.CertificateState_CERTIFICATE_STATE_DENIED:
	case waits:
		observe(fsmpb.CertificateObservation_KIND_WAITING, why)
	case row.GetRemoving():
		observe(fsmpb.CertificateObservation_KIND_REMOVED)
	case !issued && c.kubernetes.reason.Code == "denied":
		observe(fsmpb.CertificateObservation_KIND_DENIED, why)
	default:
		if !issued {
			observe(fsmpb.CertificateObservation_KIND_ISSUED, c.issue)
		}
		observe(fsmpb.CertificateObservation_KIND_APPLIED)
	}
}

// issue signs a certificate for the key of a cloud.
func (c *Cluster) issue(o *fsmpb.CertificateObservation) {
	from := time.Now().Add(-time.Minute)
	life := time.Hour
	if c.Validity != nil {
		from, life = c.Validity()
	}
	cloudKey := c.state.View().Cloud(o.GetProject(), o.GetCloud()).GetKey()
	k := c.kubernetes
	key, err := certificate.ParseKey(apitest.Mask(cloudKey.GetSealed()))
	if err != nil {
		panic(err)
	}
	k.serial++
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(k.serial),
		Subject:      pkix.Name{CommonName: cloudKey.GetCommonName()},
		NotBefore:    from,
		NotAfter:     from.Add(life),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, k.authority, key.Public(), k.key)
	if err != nil {
		panic(err)
	}
	o.Pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	o.Serial = big.NewInt(k.serial).Text(16)
	o.NotBeforeWallMs = from.UnixMilli()
	o.NotAfterWallMs = from.Add(life).UnixMilli()
}
