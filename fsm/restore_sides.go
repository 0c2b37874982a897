package fsm

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// side says which value of a field is safe, if the backup and the discarded state disagree.
type side int

const (
	// neither side is safe. The field returns to the backup's value, and its row is disputed until an operator applies it again.
	// This is also what happens to a setting of a pool that has no declaration.
	neither side = iota
	// harmless fields grant, redirect and delete nothing. They return to the backup's value.
	harmless
	// held fields decide about payments. They return to the backup's value, and payments wait (restore_hold.go).
	held
	// common lists keep the entries that both states have.
	common
	// stricter fields keep the value that allows less. For a flag, that is true.
	stricter
	// running fields keep the later state's value, because no order says which of two values allows less.
	running
	// alike fields must agree. Otherwise their row grants nothing until an operator acts.
	alike
	// inPlan fields have an effect only through a cloud's plan, which has its own declaration.
	inPlan
	// derived fields are not set by an operator. They name their row, contain other declared messages, or record progress.
	derived
)

// safeSides declares the side of every field of settings, objects, tokens and the keyring. A test fails for a field without one.
//
// The entry for PoolSettings is executed by [narrowSettings], so a new setting needs only its word here. Of disputed
// builders, pods get [BiddingOf]. The other entries describe restore_revocations.go and restore_clouds.go. A released field never
// changes its side without a new feature level.
var safeSides = map[protoreflect.Name]map[side]string{
	"PoolSettings": {
		neither:  "fee_recipient withdrawal_address bidding",
		common:   "namespaces",
		stricter: "no_keystores pause_on_slashing",
		held:     "external compounding amount_gwei max_keys copies shared_keys",
		harmless: "gas_limit graffiti groups",
	},

	"Token": {
		alike:    "role namespaces projects pools cloud user pod max_keys",
		stricter: "expires_wall_ms suspended revoked",
		harmless: "name",
		derived:  "id sha256 created_wall_ms created_by extended_wall_ms",
	},

	// The state cannot read the keyring. Package seal declares its fields, and names the removed keys in FinishRestore.
	"Secret": {stricter: "sealed", derived: "name fingerprint"},

	"Object": {
		derived: "project provider cluster cloud reference permission quota key_values user_key cluster_label cluster_key_values " +
			"controller created_with created_wall_ms",
	},
	"LogicalCloud": {
		alike:    "namespace admin",
		stricter: "keep_namespace state disputed",
		inPlan:   "labels annotations user users groups cluster_roles expiration_seconds default_requests default_limits",
		harmless: "algorithm",
		derived:  "project metadata identities generation plan key actions since_ms",
	},
	"CloudPlan": {common: "references permissions", stricter: "quotas", derived: "revision settings"},
	"CloudSettings": {
		common:   "users groups cluster_roles",
		stricter: "expiration_seconds",
		running:  "labels annotations default_requests default_limits",
	},
	"CloudUser":        {alike: "name identity", derived: "generation"},
	"Identities":       {derived: "users"},
	"Identity":         {alike: "email subject group", stricter: "suspended"},
	"ClusterRoleGrant": {common: "users groups", derived: "name"},
	"ClusterReference": {alike: "provider cluster", harmless: "load_balancer_ip", derived: "project cloud metadata"},
	"UserPermission":   {common: "namespace api_groups resources verbs resource_names users groups", derived: "project cloud metadata"},
	"ClusterQuota":     {stricter: "hard", derived: "project cloud metadata"},

	// A registration grants nothing by itself. Its UID tells whether a cloud would return to a Kubernetes cluster that it has left.
	"KubernetesCluster": {
		alike:    "uid",
		stricter: "kept_namespaces kept_unknown_up_to",
		harmless: "server authority tls_server_name sealed user_endpoint monitor",
		derived:  "provider metadata health user_credential moved_wall_ms",
	},
	"ClusterProvider": {harmless: "rsync", derived: "metadata"},

	"Project":          {derived: "metadata"},
	"Metadata":         {harmless: "description user_data1 user_data2", derived: "name"},
	"KeyValues":        {harmless: "pairs", derived: "project cloud metadata"},
	"ClusterLabel":     {derived: "provider cluster metadata"},
	"ClusterKeyValues": {harmless: "pairs", derived: "provider cluster metadata"},
	"Controller":       {harmless: "host port type priority", derived: "collection metadata"},
}

func sideOf(field protoreflect.FieldDescriptor) side {
	for s, names := range safeSides[field.ContainingMessage().Name()] {
		if slices.Contains(strings.Fields(names), string(field.Name())) {
			return s
		}
	}
	return neither
}

// differIn reports whether two messages of one type differ in a field of this side.
func differIn(s side, a, b protoreflect.Message) bool {
	fields := a.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); !a.Get(f).Equal(b.Get(f)) && sideOf(f) == s {
			return true
		}
	}
	return false
}

// inBoth returns the entries of a that b also has.
func inBoth(a, b []string) (both []string) {
	for _, entry := range a {
		if slices.Contains(b, entry) {
			both = append(both, entry)
		}
	}
	return both
}

// matchedByBoth is [inBoth] for lists in which "*" stands for everything.
func matchedByBoth(a, b []string) []string {
	switch {
	case slices.Contains(b, "*"):
		return a
	case slices.Contains(a, "*"):
		return b
	}
	return inBoth(a, b)
}
