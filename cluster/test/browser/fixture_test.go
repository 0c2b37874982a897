//go:build integration

package browser

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/seal"
)

// fixture is the real API and state machine without Raft, chain and Kubernetes. The test proposes
// what their controllers would.
type fixture struct {
	*apitest.State

	url    string
	server *httptest.Server
	// dead makes the node drop every request.
	dead atomic.Bool
	// afterPost runs when a POST request has been handled, before its answer is sent.
	afterPost atomic.Pointer[func()]
}

func (f *fixture) Leads() bool                       { return true }
func (f *fixture) LastContact() time.Duration        { return 0 }
func (f *fixture) Barrier(context.Context) error     { return nil }
func (f *fixture) ReadBarrier(context.Context) error { return nil }

func (*fixture) AwaitLeader(context.Context) <-chan struct{} { return nil }
func (f *fixture) Checks() []node.Check                      { return nil }

func (f *fixture) Propose(_ context.Context, c *fsmpb.Command) (any, error) { return f.Apply(c) }

func (f *fixture) Status() node.Status {
	return node.Status{NodeID: "ks-0", IsLeader: true, LeaderID: "ks-0", Term: apitest.Term, Peers: []node.Peer{
		{ID: "ks-0", Voter: true}, {ID: "ks-1", Voter: true}, {ID: "ks-2", Voter: true},
	}}
}

func newFixture(t *testing.T, change ...func(*api.Config)) *fixture {
	t.Helper()
	f := &fixture{State: apitest.NewState("ks-0", "cluster-1", time.Now().Add(-time.Hour).UnixMilli())}
	f.RaiseFeatureLevel()
	f.Must(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte("seed"), Fingerprint: "test"}))
	f.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: apitest.ChainID, Address: apitest.Account[:], GenesisHash: make([]byte, 32)},
	}))
	cfg := api.Config{
		HTTP:       httpserver.Config{Node: f},
		Validators: validators.Config{Sealer: apitest.Sealer{}, Witness: validators.WitnessOperator},
		Clouds:     apitest.CloudSecrets{},
		Clusters:   apitest.NoClusters{},
		Operation:  operation.Config{Seal: seal.NewSealer(nil)},
		Overview:   overview.Config{Network: "hoodi"},
	}
	for _, apply := range change {
		apply(&cfg)
	}
	s, err := api.New(cfg)
	require.NoError(t, err)
	handler := s.Handler()
	f.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.dead.Load() {
			panic(http.ErrAbortHandler)
		}
		handler.ServeHTTP(w, r)
		if after := f.afterPost.Load(); after != nil && r.Method == http.MethodPost {
			(*after)()
		}
	}))
	t.Cleanup(func() { s.Stop(); f.server.Close() })
	f.url = f.server.URL
	return f
}

func (f *fixture) token(role string, namespaces ...string) string {
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	stored := &fsmpb.Token{Name: "the-" + role, Role: role, Namespaces: namespaces, Sha256: hash[:]}
	f.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: stored}))
	return token
}

func pubkey(index uint64) []byte {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, index))
	return append(sum[:], sum[:16]...)
}

// request plans the deposits of a pod.
func (f *fixture) request(namespace, name string, keys uint32) {
	f.Must(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod:  &fsmpb.Pod{Namespace: namespace, Name: name, Uid: name + "-uid"},
		Keys: keys,
	}))
	c := &fsmpb.GenerateKeys{FirstIndex: f.View().Meta().GetNextIndex()}
	for i := range uint64(keys) {
		c.Pubkeys = append(c.Pubkeys, pubkey(c.GetFirstIndex()+i))
	}
	f.Must(fsmpb.NewCommand(c))
}

// pay signs the planned deposits and takes them through these steps.
func (f *fixture) pay(steps ...fsmpb.Observation_Kind) {
	c := &fsmpb.SignDeposits{ChainId: apitest.ChainID, Account: apitest.Account[:]}
	nonce := f.View().Account(c.GetChainId(), c.GetAccount()).GetNextNonce()
	for d := range f.View().ToSign() {
		c.Deposits = append(c.Deposits, &fsmpb.SignedDeposit{
			Pubkey: d.GetPubkey(), AmountGwei: 32e9, Credentials: make([]byte, 32), Signature: make([]byte, 96),
			Attempt: &fsmpb.Attempt{
				Nonce:     nonce,
				TxHash:    pubkey(nonce)[8:40],
				Raw:       []byte{2},
				FeeCapWei: 34e8,
				TipWei:    1,
			},
		})
		nonce++
	}
	f.Must(fsmpb.NewCommand(c))
	signed := slices.Collect(f.View().DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_SIGNED))
	for _, step := range steps {
		f.ObserveDeposits(step, signed...)
	}
}

const firstValidator = 1_200_000

// assign gives a pod active validators.
func (f *fixture) assign(namespace, name, kubernetesNode string, keys uint32) {
	f.request(namespace, name, keys)
	f.pay(fsmpb.Observation_KIND_SENT, fsmpb.Observation_KIND_MINED, fsmpb.Observation_KIND_FINAL)
	active := &fsmpb.ObserveValidators{}
	for _, key := range f.View().Allocation(namespace, name).GetKeys() {
		active.Validators = append(active.Validators, &fsmpb.Validator{
			Pubkey:               key,
			Status:               "active_ongoing",
			Index:                firstValidator + f.View().Key(key).GetIndex(),
			EffectiveBalanceGwei: 32e9,
		})
	}
	f.Must(fsmpb.NewCommand(active))
	f.observe(namespace, name, &fsmpb.PodObservation{Kind: fsmpb.PodObservation_KIND_SEEN, Node: kubernetesNode})
}

func (f *fixture) observe(namespace, name string, o *fsmpb.PodObservation) {
	a := f.View().Allocation(namespace, name)
	o.Pod = a.GetPod()
	o.Fence = a.GetFence()
	f.Must(fsmpb.NewCommand(&fsmpb.ObservePods{KubernetesUid: "k", Pods: []*fsmpb.PodObservation{o}}))
}

// markup is in everything that Kubernetes reports.
const markup = `"><img src=x><b>bold</b>`

func (f *fixture) addPods() {
	f.assign("core", "lighthouse-0", "kube-1", 4)
	f.assign("core", "lighthouse-1", "kube-2", 4)
	f.assign("partner", "a-validator-with-a-name-as-long-as-helm-charts-make-them-0",
		"ip-10-0-113-201.eu-central-1.compute.internal", 4)
	f.assign("staging", "teku-0", markup, 2)
	f.observe("staging", "teku-0", &fsmpb.PodObservation{
		Kind: fsmpb.PodObservation_KIND_GONE, Node: markup, Code: "force-deleted", Detail: markup,
	})
	f.request("core", "lighthouse-2", 1)
	f.pay(fsmpb.Observation_KIND_SENT, fsmpb.Observation_KIND_MINED)
	f.request("core", "lighthouse-3", 1)
	f.pay(fsmpb.Observation_KIND_SENT)
	f.request("partner", "prysm-0", 2)
	f.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{
		Code:   "daily-limit",
		Detail: "16 deposits were signed in 24 hours",
	}))
}

// addClouds adds a cloud that is ready and one that is not.
func (f *fixture) addClouds(t *testing.T) {
	t.Helper()
	token := f.token("admin")
	post := func(path, name, spec string) {
		body := fmt.Sprintf(`{"metadata":{"name":%q}%s}`, name, spec)
		r, err := http.NewRequest(http.MethodPost, f.url+"/v2/"+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer answer.Body.Close()
		require.Less(t, answer.StatusCode, 300, path)
	}
	post("projects", "retail", "")
	post("cluster-providers", "own", "")
	clusters := []string{"east", "edge", "west"}
	for _, name := range clusters {
		cluster := &fsmpb.Object_Cluster{Cluster: &fsmpb.KubernetesCluster{
			Provider: "own",
			Metadata: &fsmpb.Metadata{Name: name},
			Server:   "https://" + name + ".example:6443",
			Sealed:   []byte("kubeconfig"),
		}}
		f.Must(fsmpb.NewCommand(&fsmpb.PutObject{Object: &fsmpb.Object{Kind: cluster}}))
	}
	for _, cloud := range []string{"cache", "shop"} {
		const clouds = "projects/retail/logical-clouds"
		post(clouds, cloud, `,"spec":{"namespace":"`+cloud+`","user":{"userName":"jane"}}`)
		post(clouds+"/"+cloud+"/user-permissions",
			"view", `,"spec":{"namespace":"`+cloud+`","apiGroups":[""],"resources":["pods"],"verbs":["get"]}`)
		for _, name := range clusters {
			post(clouds+"/"+cloud+"/cluster-references", name, `,"spec":{"clusterProvider":"own","cluster":"`+name+`"}`)
		}
		post(clouds+"/"+cloud+"/instantiate", "", "")
		_, key, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
		require.NoError(t, err)
		self := &x509.Certificate{NotAfter: time.Now().AddDate(0, 1, 0)}
		der, err := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
		require.NoError(t, err)
		certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		f.InstallCloudKey(f.View().Cloud("retail", cloud), pkcs8, "jane:0123456789abcdef")
		for _, name := range clusters {
			f.RequestCertificate("retail", cloud, name)
			if cloud == "shop" || name == "east" {
				f.ObserveCertificate("retail", cloud, name, fsmpb.CertificateObservation_KIND_ISSUED,
					func(o *fsmpb.CertificateObservation) {
						o.Pem = certificate
						o.Serial = "4d"
						o.NotBeforeWallMs = time.Now().UnixMilli()
						o.NotAfterWallMs = self.NotAfter.UnixMilli()
					})
				f.ObserveCertificate("retail", cloud, name, fsmpb.CertificateObservation_KIND_APPLIED)
			}
		}
	}
	f.ObserveCertificate("retail", "cache", "west", fsmpb.CertificateObservation_KIND_APPROVED)
	f.ObserveCertificate("retail", "cache", "edge", fsmpb.CertificateObservation_KIND_DENIED,
		func(o *fsmpb.CertificateObservation) {
			o.Code = "denied"
			o.Detail = markup
		})
}
