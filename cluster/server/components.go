package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/overview"
	signerapi "github.com/keysteward/keysteward/api/signer"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/membership"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/auditlog"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/ethereum/pqchain"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/pods"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/kubernetes/statefulset"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/seal"
	"github.com/keysteward/keysteward/node/tracing"
)

// components has all parts of one running node. [options.assemble] creates them from the flags, and
// [components.run] runs them.
type components struct {
	log      *slog.Logger
	logQueue *logqueue.Queue
	sockets  sockets
	listener net.Listener
	tls      *tls.Config
	apiURL   string
	oidc     signin.OIDC

	certificates certificates
	metrics      *prometheus.Registry
	tracing      *tracing.Tracing
	origins      *tracing.Origins
	// requestLevel is the level at which requests are logged.
	requestLevel slog.Level

	link      *link.Link
	node      *node.Node
	freshness *node.Freshness
	sealer    *seal.Sealer
	caches    *pqcache.Store
	deposits  *deposits.Controller
	// epochLedger remembers what was signed in the latest epochs. It is nil if the genesis time of
	// the chain is unknown.
	epochLedger *duty.Ledger
	// beacon is nil without --beacon-api.
	beacon *beacon.Controller
	// dutyWatcher is nil without --beacon-api, or if the genesis time of the chain is unknown.
	dutyWatcher *watcher.Watcher
	// pqChain is nil without --execution-rpc and without --beacon-api.
	pqChain *pqchain.Controller
	// genesis watches the genesis time of a custom network. It is nil without --beacon-api, and on
	// a public network.
	genesis *beacon.Genesis
	// networkCache is nil unless the data folder has the parameters of a custom network.
	networkCache *networkCache
	// learnedNetwork has the parameters of a custom network that this node took from a beacon node
	// or from networkCache, because no flag gives them.
	learnedNetwork *fsmpb.Network

	secrets *clouds.Secrets
	clouds  *clouds.Controller
	// withoutClouds keeps the controller of logical clouds from running.
	withoutClouds bool
	// tokenReviewer and podTokens are nil without --pods.
	tokenReviewer *kubernetes.Reviewer
	podTokens     *podtoken.Cache
	// podWatcher is nil without --witness kubernetes.
	podWatcher *pods.Watcher
	// replicaWatcher is nil without --statefulset.
	replicaWatcher *statefulset.Watcher
	// auditFile is nil without --audit-file.
	auditFile *auditlog.Shipper
	// backups is nil without --backup-every.
	backups *schedule.Schedule
	api     *httpserver.Server

	// These fields belong to the remote signer. They are unset without --signer-addr.
	signer         *signer.Signer
	signerNetwork  message.Network
	signerAPI      *signerapi.Server
	signerListener net.Listener
	// confirmer checks attestations against the beacon nodes. It is nil without
	// --confirm-attestations.
	confirmer *confirm.Confirmer
	// openedSigner holds the same pointer as the field signer. It is atomic because the node's
	// goroutines read it, and they start before the signer is created.
	openedSigner atomic.Pointer[signer.Signer]

	cluster          *membership.Cluster
	initialMembers   []membership.Peer
	membershipReport membership.Report
	// depositSettings is announced to the cluster, so that differences between members are
	// detected.
	depositSettings string
	// memberTransport sends requests to the Raft ports of other members.
	memberTransport http.RoundTripper
	overview        overview.Config
	refusedExits    validators.RefusedExits

	optionalControllers []node.Controller
	beaconControllers   []node.Controller
}

// assemble creates all components of a node. It opens the data folder only after it has read the
// files given in flags and opened the API and Raft ports. A failure in those earlier steps
// therefore leaves the data untouched.
func (o *options) assemble(ctx context.Context, queue *logqueue.Queue) (_ *components, err error) {
	log := queue.Logger()
	c := &components{log: log, logQueue: queue, origins: tracing.NewOrigins(), requestLevel: o.observability.level}
	c.sockets = o.sockets
	// A changed host name is also missing from --peers, but adding it there would not help.
	if err := datadir.CheckName(o.node.dataDir, o.node.name); err != nil {
		return nil, err
	}
	c.initialMembers, err = o.listen.initialMembers(o.node.name)
	if err != nil {
		return nil, err
	}
	c.sealer, err = o.openSeal(log)
	if err != nil {
		return nil, err
	}
	if err := o.openServices(log); err != nil {
		return nil, err
	}
	deposits, err := o.deposits.config(o.beaconAPI != "")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(o.backup.open(log), o.addGenesis(c)); err != nil {
		return nil, err
	}
	var callers access.Config
	if err := o.callers.addTo(&callers, log); err != nil {
		return nil, err
	}
	if err := o.callers.addPods(&callers, c); err != nil {
		return nil, err
	}
	c.oidc, err = o.signIn.open(&callers, log)
	if err != nil {
		return nil, err
	}
	o.warnOfRiskyFlags(log)
	defer func() {
		if err != nil {
			c.closeUnstarted()
		}
	}()
	c.certificates, err = o.tls.open(o.listen.raftHost(), log)
	if err != nil {
		return nil, err
	}
	if err := o.listen.open(ctx, c); err != nil {
		return nil, err
	}
	c.tracing, err = o.observability.start(ctx, o.version, o.node.name, log)
	if err != nil {
		return nil, err
	}
	given, learned := o.deposits.splitNetworkIdentity()
	c.learnedNetwork = learned
	c.epochLedger = o.newLedger()
	if err := o.node.open(c, given); err != nil {
		return nil, err
	}
	if err := o.deposits.storeNetwork(o.node.dataDir); err != nil {
		return nil, err
	}
	c.networkCache = readNetworkCache(o.node.dataDir)
	return c, o.addServices(ctx, c, deposits, callers)
}

// addServices creates the leader's controllers and the API.
func (o *options) addServices(
	ctx context.Context, c *components, depositConfig deposits.Config, callers access.Config,
) (err error) {
	c.metrics, err = c.newRegistry()
	if err != nil {
		return err
	}
	seeds := keys.NewStore(c.sealer, c.node)
	seeds.ReadsChain = depositConfig.Configured()
	depositConfig.Logger = c.log
	depositConfig.Metrics = c.metrics
	depositConfig.Tracer = c.tracing.Tracer()
	depositConfig.Origins = c.origins
	depositConfig.IndexFile = filepath.Join(o.node.dataDir, "deposit-events.db")
	if err := o.addBeaconToDeposits(&depositConfig, c.node.View); err != nil {
		return err
	}
	chain, err := o.deposits.beaconChain()
	if err != nil {
		return err
	}
	depositConfig.PQPhase = func() pq.Phase { return c.pqPhase(chain) }
	depositConfig.CheckForks = c.checkForks
	depositConfig.Izar = o.deposits.izarHold(depositConfig, c.schedulesIzar, c.isAfterIzar)
	depositConfig.ReadPQLogs = c.readPQLogs
	c.depositSettings = depositConfig.DepositSettings()
	c.deposits, err = deposits.New(depositConfig, seeds)
	if err != nil {
		return err
	}
	c.withoutClouds = o.logicalClouds == "off"
	c.secrets = clouds.NewSecrets(c.sealer, c.node)
	c.clouds, err = clouds.New(clouds.Config{
		Secrets: c.secrets, Logger: c.log, Metrics: c.metrics, Tracer: c.tracing.Tracer(), Origins: c.origins,
		Dial: c.sockets.dialInMemory,
	})
	if err != nil {
		return fmt.Errorf("logical clouds: %w", err)
	}
	if err := o.addExitControllers(c); err != nil {
		return err
	}
	err = errors.Join(
		o.openAuditFile(c, c.metrics),
		o.quarantine.watchPods(c, &o.callers, c.metrics),
		o.statefulSet.open(c, o.callers.kubernetes),
		o.backup.addSchedule(c, o.version, c.metrics),
	)
	if err != nil {
		return err
	}
	if err := o.openSigner(ctx, c, seeds, chain); err != nil {
		return err
	}
	if c.beacon != nil && chain != nil {
		c.beacon.ResendExits(beacon.ExitSigner{
			Secrets:               seeds.Secrets,
			GenesisValidatorsRoot: chain.GenesisValidatorsRoot,
		})
	}
	o.addOverview(c, depositConfig)
	if err := o.addWatcher(c, chain); err != nil {
		return err
	}
	if err := o.addPQChain(c, depositConfig); err != nil {
		return err
	}
	c.freshness = node.NewFreshness(c.node)
	if err := o.addCaches(c); err != nil {
		return err
	}
	c.cluster = membership.New(c.membershipConfig(o))
	if err := c.refuseUnsuitableCAs(ctx); err != nil {
		return err
	}
	return o.addAPI(c, seeds, chain, callers, depositEvents(depositConfig, c.deposits.Index()))
}

// addAPI creates the servers for the main API and for the API of the remote signer.
func (o *options) addAPI(
	c *components,
	seeds *keys.Store,
	chain *validators.Chain,
	callers access.Config,
	depositEvents func() wire.DepositEvents,
) (err error) {
	callers.Freshness = c.freshness
	callers.PodRefused = c.postRefusalEvent
	callers.SessionKey = func() ([]byte, error) { return c.sealer.SessionKey(c.node.View()) }
	cfg := o.apiConfig(c, callers)
	if err := o.addBeacon(&cfg.Validators, c.node.View); err != nil {
		return err
	}
	cfg.Validators.Sealer = seeds
	cfg.Validators.PQ.ChainID = o.deposits.networkIdentity().GetChainId()
	cfg.Validators.PQ.Caches = c.caches
	if c.pqChain != nil {
		cfg.Validators.PQ.Chain = c.pqChain
	}
	cfg.Validators.Chain = chain
	cfg.Operation.DepositEvents = depositEvents
	cfg.Validators.Stakes = c.deposits.StakePlanner()
	cfg.Validators.Izar = c.deposits.Izar()
	cfg.Validators.PQ.Phase = func() pq.Phase { return c.pqPhase(chain) }
	cfg.Validators.Unfunded = !c.deposits.Pays()
	cfg.Validators.DefaultPool = o.deposits.defaultPool()
	if len(o.deposits.rpc) > 0 {
		cfg.Validators.MissingDeposits = c.deposits.Index().Missing
	}
	if c.dutyWatcher != nil {
		cfg.Validators.KeyDuties = c.dutyWatcher.Key
		cfg.Validators.ChainSummary = c.dutyWatcher.Summary
		cfg.Validators.Queued = c.dutyWatcher.Queued
		cfg.Operation.CheckRestored = c.dutyWatcher.CheckRestored
	}
	if c.genesis != nil {
		cfg.Validators.BeforeGenesis = c.genesis.IsToCome
		cfg.Operation.GenesisAnswers = c.genesis.Answers
	}
	var holders *access.Holders
	c.api, holders, err = api.NewWithHolders(cfg)
	if err != nil {
		return err
	}
	if c.signer != nil {
		c.signerAPI = signerapi.New(signerapi.Config{
			Signer:         c.signer,
			Holders:        holders,
			Network:        c.signerNetwork,
			MaxConnections: cfg.HTTP.MaxConnections,
			Logger:         c.log,
			ExitDomain:     o.signer.exitDomain(cfg.Validators),
			View:           c.node.View,
			BelowFloor:     c.node.BelowFloor,
		})
	}
	return nil
}

// apiConfig returns the configuration of the API. The caller adds the parts that depend on the
// chain.
func (o *options) apiConfig(c *components, callers access.Config) api.Config {
	return api.Config{
		HTTP: httpserver.Config{
			Node:            c.node,
			MaxConnections:  o.listen.connectionLimit(c.signer != nil, c.log),
			Shares:          c.signer.Shares(),
			Members:         c.link.StreamTransport(),
			ForwardToLeader: o.listen.forwardToLeader,
			WrongNetwork:    c.node.WrongNetwork,
			BelowFloor:      c.node.BelowFloor,
			Logger:          c.log,
			RequestLevel:    c.requestLevel,
			Tracer:          c.tracing.Tracer(),
			Registry:        c.metrics,
		},
		Access:    callers,
		Overview:  c.overview,
		OIDC:      c.oidc,
		TokenHint: o.signIn.tokenHint,
		Validators: validators.Config{
			ExitLimit:         o.exitLimit(),
			RefusedExits:      &c.refusedExits,
			PoolOnly:          o.deposits.disabled(),
			MaxKeysPerPod:     o.callers.maxKeysPerPod,
			AssignmentsPublic: o.callers.assignmentsPublic,
			Witness:           o.quarantine.witness,
			RestAfterProof:    o.quarantine.quarantineAfterProof,
			LeaseDuration:     o.quarantine.leaseDuration,
		},
		Clouds:        c.secrets,
		Clusters:      c.clouds,
		WithoutClouds: c.withoutClouds,
		Operation: operation.Config{
			Members:  c.cluster,
			Seal:     c.sealer,
			Network:  o.deposits.networkIdentity(),
			Restorer: restore.New(o.node.dataDir, c.log),
			Backups:  c.backupStatus(),
			Notes:    c.readinessNotes,
			Version:  o.version,

			StatefulSet: c.replicaWatcher != nil,
		},
	}
}

func (c *components) membershipConfig(o *options) membership.Config {
	cfg := membership.Config{
		Node:            c.node,
		Link:            c.link,
		API:             c.apiURL,
		Terms:           c.depositSettings,
		Keys:            c.sealer.Announced,
		Founders:        c.initialMembers,
		Invited:         o.listen.invited,
		Report:          &c.membershipReport,
		Handlers:        c.memberHandlers(),
		MaxFeatureLevel: o.node.maxFeatureLevel,
		Logger:          c.log,
		Objection:       c.certificates.checkCAs,
		// Unlike the C library, Go's resolver also finds a name with a trailing dot in /etc/hosts.
		Resolver: &net.Resolver{PreferGo: true, StrictErrors: true},
	}
	if c.replicaWatcher != nil {
		cfg.Scale = c.replicaWatcher
	}
	return cfg
}

// readinessChecks returns the readiness checks that are added to the node's own.
func (c *components) readinessChecks() []node.Check {
	return append(c.certificates.checks(), c.membershipReport.Check())
}

// readinessNotes returns the lines of /readyz that do not affect readiness.
func (c *components) readinessNotes() []node.Check {
	list := append([]node.Check{c.sealer.Check(c.node.View())}, memoryNotes()...)
	list = append(list, c.hangNotes()...)
	list = append(list, c.chainNotes()...)
	list = append(list, c.certificates.caNotes()...)
	for _, check := range []node.Check{c.node.ProcessorCheck(), c.node.DiskSpeedCheck(), c.cluster.PeersCheck()} {
		if !check.OK {
			list = append(list, check)
		}
	}
	if c.auditFile != nil {
		list = append(list, c.auditFile.Check())
	}
	list = append(list, c.clockNote())
	if c.podWatcher != nil {
		list = append(list, c.podWatcher.Check())
	}
	if c.withoutClouds {
		list = append(list, cloudsOffNote(c.node.View()))
	}
	return list
}

// cloudsOffNote returns the /readyz line for --logical-clouds off. The line reports a failure if
// logical clouds exist, because their certificates are not renewed and will expire.
func cloudsOffNote(view *fsm.View) node.Check {
	for range view.AllClouds() {
		return node.Check{
			Name:   "logical-clouds",
			Detail: "logical clouds exist, but are neither applied nor renewed: remove --logical-clouds off",
		}
	}
	return node.Check{Name: "logical-clouds", OK: true, Detail: "turned off"}
}
