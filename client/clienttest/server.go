package clienttest

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/seal"
)

// wallMs is the fixed wall-clock time, in Unix milliseconds, at which all changes happen:
// 2027-01-15T08:00:00Z.
const wallMs = 1_800_000_000_000

// settings are the server settings that tests can change while the servers run.
type settings struct {
	quarantine       bool
	lease            time.Duration
	recipientChanges int
	offers           bool
	// paysFor is the withdrawal address for which the server pays deposits, or zero.
	paysFor common.Address
}

func (c *Cluster) settings() settings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return settings{
		quarantine: c.RestOnRelease, lease: c.LeaseDuration, recipientChanges: c.recipientChanges,
		offers: c.state.View().Meta().GetOffers().GetSearchDone(),
	}
}

// server is the API server of one node.
type server struct {
	settings settings
	handler  http.Handler
}

// serve passes a request to the real API server. It creates a new server if the settings have
// changed.
func (m member) serve(w http.ResponseWriter, r *http.Request) {
	c := m.c
	current := c.settings()
	c.apisMu.Lock()
	s := &c.apis[m.self]
	if s.handler == nil || s.settings != current {
		created, err := m.newServer(current)
		if err != nil {
			panic(err)
		}
		c.tb.Cleanup(created.Stop)
		*s = server{current, created.Handler()}
	}
	handler := s.handler
	c.apisMu.Unlock()
	handler.ServeHTTP(w, r)
}

func (m member) newServer(s settings) (*httpserver.Server, error) {
	witness := validators.WitnessNone
	if s.quarantine {
		witness = validators.WitnessOperator
	}
	cfg := api.Config{
		HTTP:   httpserver.Config{Node: m},
		Access: access.Config{Tokens: m.c.tokens},
		Validators: validators.Config{
			Sealer: m.c.sealer, Witness: witness, LeaseDuration: s.lease,
			Chain: &validators.Chain{GenesisTime: time.Unix(1_606_824_023, 0), SecondsPerSlot: 12, SlotsPerEpoch: 32},
		},
		Clouds: apitest.CloudSecrets{Propose: m.Propose}, Clusters: apitest.NoClusters{},
		Operation: operation.Config{
			Seal: seal.NewSealer(nil), DepositEvents: func() wire.DepositEvents { return m.c.DepositEvents[m.self] },
		},
	}
	cfg.Validators.PQ.Caches = pqcache.New(pqcache.Config{Folder: m.c.CacheFolder, Node: m})
	if s.offers || s.paysFor != (common.Address{}) {
		cfg.Validators.Stakes = &stake.Planner{Withdrawal: s.paysFor}
		cfg.Validators.Stakes.Network = validator.Network{
			Name:        "custom",
			ChainID:     ChainID,
			ForkVersion: [4]byte(hexutil.MustDecode(ForkVersion)),
		}
	}
	if !m.c.Genesis.IsZero() {
		cfg.Validators.Chain.GenesisTime = m.c.Genesis
		cfg.Overview.Genesis = m.c.Genesis
		cfg.Overview.Epoch = Epoch
	}
	if m.c.PQUsers != nil {
		cfg.Validators.PQ.Chain = pqUsers{c: m.c}
	}
	if m.c.Beacon != nil {
		cfg.Validators.Beacon = m.c.Beacon
	}
	return api.New(cfg)
}

// member is one node of the cluster. All nodes share one state.
type member struct {
	c    *Cluster
	self int
}

func (m member) Status() node.Status {
	m.c.mu.Lock()
	leader := m.c.leader
	m.c.mu.Unlock()
	s := node.Status{
		NodeID:       nodeName(m.self),
		IsLeader:     leader == m.self,
		Term:         apitest.Term,
		AppliedIndex: m.c.state.Applied(),
	}
	if leader >= 0 {
		s.LeaderID = nodeName(leader)
	}
	if leader >= 0 && leader < len(m.c.servers) {
		// The upper bound is needed because a test can choose a leader that is only listed in
		// Members and has no server.
		s.LeaderAPI = m.c.servers[leader].URL
	}
	urls := m.c.Members
	if urls == nil {
		urls = m.c.URLs()
	}
	for i, url := range urls {
		p := node.Peer{
			ID:              nodeName(i),
			API:             url,
			Raft:            "127.0.0.1:" + strconv.Itoa(7000+i),
			Voter:           true,
			DepositSettings: m.c.Terms[i],
		}
		if !s.IsLeader && i != m.self {
			// Only the leader knows the lag of other members.
			p.Lag = -1
		}
		s.Peers = append(s.Peers, p)
	}
	return s
}

func (m member) Leads() bool              { return m.Status().IsLeader }
func (member) LastContact() time.Duration { return 0 }
func (m member) View() *fsm.View          { return m.c.state.View() }
func (member) Checks() []node.Check       { return nil }

func (member) AwaitLeader(context.Context) <-chan struct{} { return nil }

func (m member) ReadBarrier(ctx context.Context) error { return m.Barrier(ctx) }

func (m member) Barrier(ctx context.Context) error {
	if !m.Leads() {
		return node.ErrNotLeader
	}
	return ctx.Err()
}

func (m member) Propose(_ context.Context, cmd *fsmpb.Command) (any, error) {
	if !m.Leads() {
		return nil, node.ErrNotLeader
	}
	value, err := m.c.state.Apply(cmd)
	if got, ok := value.(fsm.Allocated); ok && got.Request != nil {
		m.c.advanceDeposits() //nolint:contextcheck // the change outlives the request
		return m.c.state.Apply(cmd)
	}
	return value, err
}
