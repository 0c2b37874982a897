// Package pqchain is the leader's controller that reads the requests of EIP-8483 from the chain.
// The contract's logs show what was sent, and the finalized beacon state shows what counts.
//
// It keeps nothing on disk. Each leader reads the logs again, and compares the result with the
// replicated rows, so a crash or a restore needs no recovery.
package pqchain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

// Name is the controller's name in audit records and in the log.
const Name = "pq-chain"

const (
	defaultPoll = 12 * time.Second
	// restingPolls is how many times longer the pause is while no request is on its way.
	restingPolls = 5
	// startTimeout is how long a caller waits for the controller of a new leader to start.
	startTimeout = 5 * time.Second
)

var (
	errNotLeading = errors.New("this node does not lead, so it does not read the chain: try again")
	errLevel      = errors.New("post-quantum requests need feature level 15: upgrade all members")
)

// Config says where the requests are read.
type Config struct {
	Network validator.Network
	// RPC has the URLs of the execution clients. Without any, no logs are read.
	RPC      []string
	Services *outside.Services
	// Confirmations replaces finality on a custom network.
	Confirmations uint64
	// Contract is the address from --pq-contract, or zero.
	Contract common.Address
	// Beacon is nil without a beacon node. Validators and finality are checked once in its Every.
	Beacon *beaconapi.Config
	// SchedulesHeze must send no request.
	SchedulesHeze func() bool
	// Poll is the pause between two readings of the logs while a request is on its way. 0 means 12
	// s.
	Poll time.Duration
	// Logger and Metrics are optional.
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// Session is the leadership session in which the controller runs.
type Session interface {
	// View returns the present state.
	View() *fsm.View
	// Propose fails once the session has ended.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// Controller reads the chain while this node leads.
type Controller struct {
	cfg Config
	// clients and nodes are nil if there are none. Only [Controller.Run] uses them.
	clients *chain.Clients
	nodes   *beaconapi.Nodes
	up      *prometheus.GaugeVec
	wake    chan struct{}

	mu           sync.Mutex
	isRunning    bool
	questions    []*question
	problem      string
	problemSince time.Time
}

// demand says what a round must read, even if the chain gives no reason. Each includes the lower.
type demand int

const (
	routine demand = iota
	// forLogs records how far the logs were read, even if they have nothing new.
	forLogs
	// forUsers needs one reading of the finalized state, which the logs then keep complete.
	forUsers
	forOperator
)

// question is a call that waits for a round which begins after it.
type question struct {
	demand demand
	// answer runs in the controller's goroutine, with the round's error.
	answer func(ctx context.Context, r *reader, failure error) error
	done   chan error
}

// New connects to nothing.
func New(cfg Config) (c *Controller, err error) {
	cfg.Poll = cmp.Or(cfg.Poll, defaultPoll)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c = &Controller{cfg: cfg, wake: make(chan struct{}, 1), up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "keysteward_pq_chain_up",
		Help: "1 if the last reading of post-quantum requests from the chain was complete.",
	}, nil)}
	if len(cfg.RPC) > 0 {
		// The deposit controller already logs which client is in use.
		c.clients, err = chain.NewClients(cfg.Services, cfg.RPC, slog.New(slog.DiscardHandler), time.Now, nil)
		if err != nil {
			return nil, err
		}
	}
	if cfg.Beacon != nil {
		c.nodes, err = beaconapi.NewNodes(*cfg.Beacon)
		if err != nil {
			return nil, err
		}
	}
	if cfg.Metrics != nil {
		err = cfg.Metrics.Register(c.up)
	}
	return c, err
}

// Run works until the context ends. It sends no request unless Heze is scheduled, the state has
// post-quantum rows, or somebody asks. From the Izar fork on, only the last is a reason.
func (c *Controller) Run(ctx context.Context, s Session) error {
	c.setRunning(true)
	defer c.setRunning(false)
	if c.nodes != nil {
		defer c.nodes.Config.HTTP.CloseIdleConnections()
	}
	r := newReader(c, s)
	for ctx.Err() == nil {
		sleep.UnlessCalled(ctx, c.step(ctx, r), c.wake)
	}
	return nil
}

// step runs a round if there is a reason, and returns the pause before the next.
func (c *Controller) step(ctx context.Context, r *reader) time.Duration {
	questions := c.takeQuestions()
	view := r.session.View()
	if view.Meta().GetFeatureLevel() < fsm.ReturnLevel {
		refuse(questions, errLevel)
		return c.cfg.Poll
	}
	mayMatter := !view.IsAfterIzar() && (hasRows(view) || c.cfg.SchedulesHeze())
	if len(questions) == 0 && !mayMatter {
		c.clearProblem()
		return c.cfg.Poll
	}
	wanted := routine
	for _, q := range questions {
		wanted = max(wanted, q.demand)
	}
	err := r.round(ctx, wanted)
	if ctx.Err() != nil {
		refuse(questions, errNotLeading)
		return 0
	}
	c.noteProblem(errors.Join(err, r.warning))
	for _, q := range questions {
		q.done <- q.answer(ctx, r, err)
	}
	if isRequestOnItsWay(r.session.View()) {
		return c.cfg.Poll
	}
	return restingPolls * c.cfg.Poll
}

func hasRows(view *fsm.View) bool {
	for range view.PQKeys() {
		return true
	}
	return hasRequests(view)
}

func isRequestOnItsWay(view *fsm.View) bool {
	for row := range view.PQValidators() {
		if view.PQRequestInFlight(row) != nil || (row.GetSent() != nil && !row.GetSent().GetFinal()) {
			return true
		}
	}
	return false
}

// Refresh returns once the state has the contract's logs up to the head, and from the Heze fork on
// the newest finalized beacon state. If the context ends first, the reading continues.
func (c *Controller) Refresh(ctx context.Context) error {
	return c.ask(ctx, forOperator, func(_ context.Context, _ *reader, failure error) error { return failure })
}

// ReadLogs returns once the state has the contract's logs up to the head. It needs no beacon node.
func (c *Controller) ReadLogs(ctx context.Context) error {
	return c.ask(ctx, forLogs, func(_ context.Context, r *reader, _ error) error { return r.checkLogs() })
}

// Contract returns the address of the registration contract, once the state has its logs.
func (c *Controller) Contract(ctx context.Context) ([]byte, error) {
	var address common.Address
	err := c.ask(ctx, routine, func(_ context.Context, r *reader, _ error) error {
		address, _ = r.usableContract()
		return r.checkLogsSuffice()
	})
	if err != nil {
		return nil, err
	}
	return address[:], nil
}

// UsersOf returns, for each of these first halves of public keys that any validator has sent or
// registered, the BLS public keys of those validators. Without a beacon state the logs suffice,
// because every registration has one.
func (c *Controller) UsersOf(
	ctx context.Context, parameters []leanxmss.Parameter,
) (map[leanxmss.Parameter][][]byte, error) {
	wanted := make(map[leanxmss.Parameter]bool, len(parameters))
	for _, p := range parameters {
		wanted[p] = true
	}
	var users map[leanxmss.Parameter][][]byte
	err := c.ask(ctx, forUsers, func(ctx context.Context, r *reader, failure error) (err error) {
		if failure != nil && r.checkLogsSuffice() != nil {
			return failure
		}
		users, err = r.usersOf(ctx, wanted)
		return err
	})
	if err != nil {
		return nil, err
	}
	return users, nil
}

func (c *Controller) ask(ctx context.Context, d demand, answer func(context.Context, *reader, error) error) error {
	q := &question{demand: d, answer: answer, done: make(chan error, 1)}
	c.mu.Lock()
	c.questions = append(c.questions, q)
	c.mu.Unlock()
	defer c.withdraw(q)
	select {
	case c.wake <- struct{}{}:
	default:
	}
	started := time.NewTimer(startTimeout)
	defer started.Stop()
	for {
		select {
		case err := <-q.done:
			return err
		case <-ctx.Done():
			return fmt.Errorf("the leader is still reading post-quantum requests from the chain: try again: %w",
				ctx.Err())
		case <-started.C:
			if !c.runs() {
				return errNotLeading
			}
		}
	}
}

func (c *Controller) withdraw(q *question) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.questions = slices.DeleteFunc(c.questions, func(other *question) bool { return other == q })
}

func (c *Controller) takeQuestions() []*question {
	c.mu.Lock()
	defer c.mu.Unlock()
	questions := c.questions
	c.questions = nil
	return questions
}

func refuse(questions []*question, err error) {
	for _, q := range questions {
		q.done <- err
	}
}

func (c *Controller) runs() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isRunning
}

func (c *Controller) setRunning(isRunning bool) {
	c.mu.Lock()
	c.isRunning = isRunning
	c.mu.Unlock()
	if !isRunning {
		c.clearProblem()
		refuse(c.takeQuestions(), errNotLeading)
	}
}

// Problem says why the last reading was incomplete, and since when all have been. The text is empty
// if it was complete, or if the controller does not run.
func (c *Controller) Problem() (text string, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.problem, c.problemSince
}

func (c *Controller) clearProblem() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.problem, c.problemSince = "", time.Time{}
	c.up.Reset()
}

func (c *Controller) noteProblem(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.problem, c.problemSince = "", time.Time{}
		c.up.WithLabelValues().Set(1)
		return
	}
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	if c.problem == "" {
		c.problemSince = time.Now().UTC()
		c.cfg.Logger.Warn("cannot read post-quantum requests", "reason", text)
	}
	c.problem = text
	c.up.WithLabelValues().Set(0)
}
