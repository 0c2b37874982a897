package facts

import (
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Report has the facts that only a member itself knows. Members of different versions exchange it,
// so its JSON must stay compatible.
type Report struct {
	ID                 string    `json:"id"`
	Version            string    `json:"version"`
	Applied            uint64    `json:"applied"`
	DiskFree           uint64    `json:"diskFree"`
	DiskTotal          uint64    `json:"diskTotal"`
	DiskHangs          bool      `json:"diskHangs,omitempty"`
	Snapshot           time.Time `json:"snapshot,omitzero"`
	CertificateExpires time.Time `json:"certificateExpires,omitzero"`
	CertificateWarning string    `json:"certificateWarning,omitempty"`
	// DiskRequired is how many bytes the member requires to be free.
	DiskRequired uint64 `json:"diskRequired,omitempty"`
	// Caches describes the member's caches of post-quantum keys.
	Caches pqcache.Report `json:"caches,omitzero"`
	// CannotDial has the IDs of the members that can reach this member, but that this member cannot
	// reach. [Reports] fills it in.
	CannotDial []string `json:"cannotDial,omitempty"`
	// SuspectClocks has the IDs of the voters whose clocks may be wrong, and how far each is ahead
	// of this member's clock.
	SuspectClocks map[string]time.Duration `json:"suspectClocks,omitempty"`
	// HoldsLevel is true if --max-feature-level stops the member from raising the cluster's feature
	// level as far as it could.
	HoldsLevel bool `json:"holdsLevel,omitempty"`
	// Failing maps the name of each failing readiness check to its detail.
	Failing map[string]string   `json:"failing,omitempty"`
	Commits []wire.CommitMinute `json:"commits,omitempty"`
	Backups wire.Backups        `json:"backups,omitzero"`
	// Coverage says how well pods serve the keys of each shared pool. Only the leader reports it.
	Coverage []shares.Coverage `json:"coverage,omitempty"`
	// Blocks has the latest blocks that this member has signed for pods of shared pools.
	Blocks    []shares.SignedBlock   `json:"blocks,omitempty"`
	Signer    bool                   `json:"signer,omitempty"`
	Duties    []wire.DutyHour        `json:"duties,omitempty"`
	Conflicts []Conflict             `json:"conflicts,omitempty"`
	Refusals  []wire.SigningRefusals `json:"refusals,omitempty"`
	// Runs has the counts of Duties for this process, and for every other process of a member that
	// this one has heard of. [Reports] fills it in.
	Runs      []SignerRun          `json:"runs,omitempty"`
	Proposals signer.ProposalLog   `json:"proposals,omitzero"`
	Outdated  []signer.OutdatedPod `json:"outdated,omitempty"`
	Clients   []signer.ClientNote  `json:"clients,omitempty"`
	// RefusedExits lists what the ejector's webhook and the daily limit of exits have refused.
	RefusedExits []RefusedExit `json:"refusedExits,omitempty"`
	// BeaconProblems and BeaconUsable are reported only by the leader, because no other member
	// checks its beacon nodes.
	BeaconProblems []BeaconProblem `json:"beaconProblems,omitempty"`
	BeaconUsable   int             `json:"beaconUsable,omitempty"`
	// OtherGenesis is nil unless a beacon node of this member has another genesis time than the
	// cluster.
	OtherGenesis *beacon.OtherGenesis `json:"otherGenesis,omitempty"`
	// WithoutExecution is true if the member has no execution client.
	WithoutExecution bool `json:"withoutExecution,omitempty"`
	// WithoutAuditFile is true if the member runs without --audit-file.
	WithoutAuditFile bool `json:"withoutAuditFile,omitempty"`
	// Chain summarizes the duties on the chain. It dates from the last time that this member was
	// the leader.
	Chain *watcher.Summary `json:"chain,omitempty"`
	// PQChainProblem says why the leader cannot read the requests for post-quantum keys. It can name
	// hosts. PQChainProblemSince is when that began.
	PQChainProblem      string    `json:"pqChainProblem,omitempty"`
	PQChainProblemSince time.Time `json:"pqChainProblemSince,omitzero"`
	// SeedUse dates from the last time that this member was the leader. For a day, a later one of
	// any member replaces it, so that it outlasts a rolling restart.
	SeedUse *deposits.SeedUse `json:"seedUse,omitempty"`
	// Sightings says since when this member has known some of its problems, so that one that has
	// just started can continue from there. [Reports] fills it in.
	Sightings map[string]Sighting `json:"sightings,omitempty"`
	// Confirmation describes how the member checks attestations against beacon nodes before
	// signing. It is zero if that check is off.
	Confirmation confirm.Report `json:"confirmation,omitzero"`
	// TokenReviews describes an outage of this member's TokenReview requests for pod tokens. It is
	// nil while they work.
	TokenReviews *podtoken.Outage `json:"tokenReviews,omitempty"`
	// Uses lists the recently used credentials that may need an expiry warning. [Reports] fills it
	// in.
	Uses access.Uses `json:"uses,omitzero"`
	// SignIn says why people cannot sign in at this member. [Reports] fills it in.
	SignIn signinhealth.Report `json:"signIn,omitzero"`
}

// Sighting is when a node first noticed a problem.
type Sighting struct {
	At time.Time `json:"at"`
	// WasStarting means that the problem may have begun before that node did.
	WasStarting bool `json:"wasStarting,omitempty"`
}

// BeaconProblem says why a beacon node cannot be used.
type BeaconProblem struct {
	Host    string `json:"host"`
	Detail  string `json:"detail"`
	Syncing bool   `json:"syncing,omitempty"`
	Behind  bool   `json:"behind,omitempty"`
}

// RefusedExit sums up the refused requests for the exit of one validator. Key is empty if the
// validator is unknown.
type RefusedExit struct {
	Key    string    `json:"key,omitempty"`
	Pool   string    `json:"pool,omitempty"`
	Detail string    `json:"detail"`
	Count  int       `json:"count"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
	// OverLimit marks the sum of all that the daily limit has refused in a pool. Count is then the
	// number of validators, and Key is the one that was refused first.
	OverLimit bool `json:"overLimit,omitempty"`
}

// Conflict describes a pod that asks for a slashable signature, or for a signature with a key that
// it does not hold.
type Conflict struct {
	Namespace string    `json:"namespace"`
	Pod       string    `json:"pod"`
	UID       string    `json:"uid"`
	Key       string    `json:"key"`
	Slashable bool      `json:"slashable"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
}
