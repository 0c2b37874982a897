package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file checks one invariant: after any restore, and the steps that "restore status" prints, no
// right that the operator had revoked is in force again unless she chose that. She revokes one
// right of every kind.

// A right is something that the operator can take back, such as "group ops". Its first word is its
// kind.
type right string

func (r right) harm() harm {
	kind, _, _ := strings.Cut(string(r), " ")
	return takenBackHarm(kind)
}

func takenBackHarm(kind string) harm { return harm("what was taken back is in force: " + kind) }

// grants has the operator's cloud, and what she has taken back.
type grants struct {
	// cloud is the file that she applies. It is nil until she has one.
	cloud     *cloudFile
	takenBack map[right]bool
	// labeled has the generation on the namespace in each Kubernetes cluster.
	labeled map[string]uint64
	// keptRecipients is set if the last confirmation asked for the fee recipients from before the
	// restore.
	keptRecipients bool
}

func newGrants() grants { return grants{takenBack: map[right]bool{}, labeled: map[string]uint64{}} }

type cloudFile struct {
	cloud      *fsmpb.LogicalCloud
	permission *fsmpb.UserPermission
	quota      *fsmpb.ClusterQuota
	clusters   []string
	terminated bool
}

const closingPool = "closing"

// grantAll gives out one thing of every kind.
func (w *world) grantAll() {
	for _, o := range []*fsmpb.Object{
		testProject("p"), testProvider("cp"), testCluster("cp", "east"), testCluster("cp", "west"),
	} {
		w.try(&fsmpb.PutObject{Object: o})
	}
	w.cloud = &cloudFile{
		cloud:      withUsers(testCloud("p", "c"), "ann", "bob").GetCloud(),
		permission: testPermission("p", "c", "pods", "ns").GetPermission(),
		quota:      testQuota("p", "c", "small").GetQuota(),
		clusters:   []string{"east", "west"},
	}
	w.cloud.cloud.Groups = []string{"dev", "ops"}
	w.cloud.cloud.ClusterRoles = []*fsmpb.ClusterRoleGrant{{Name: "edit"}, {Name: "view"}}
	w.cloud.permission.Verbs = []string{"delete", "get"}
	w.applyCloud()
	w.manifests[customerPool] = poolSettings(2, func(s *fsmpb.PoolSettings) {
		s.FeeRecipient = s.GetWithdrawalAddress()
	})
	if w.level >= RevocationLevel {
		w.manifests[customerPool].Bidding = &fsmpb.Bidding{
			Builders: []*fsmpb.Builder{{Url: "a", MaxExecutionPaymentGwei: 9}, {Url: "b"}},
		}
	}
	w.manifests[closingPool] = poolSettings(3)
	w.applyManifests()
	w.createToken()
}

// rightsOf lists what a plan grants in these Kubernetes clusters.
func rightsOf(plan *fsmpb.CloudPlan, clusters []string) (rights []right) {
	if len(clusters) == 0 {
		return nil
	}
	add := func(words ...any) { rights = append(rights, right(strings.TrimSpace(fmt.Sprintln(words...)))) }
	add("cloud")
	for _, cluster := range clusters {
		add("cluster", cluster)
	}
	s := plan.GetSettings()
	for _, u := range s.GetUsers() {
		add("user", u.GetName())
	}
	for _, group := range s.GetGroups() {
		add("group", group)
	}
	for _, role := range s.GetClusterRoles() {
		add("role", role.GetName())
	}
	for label := range s.GetLabels() {
		add("label", label)
	}
	for _, p := range plan.GetPermissions() {
		for _, verb := range p.GetVerbs() {
			add("verb", verb)
		}
	}
	if !slices.ContainsFunc(plan.GetQuotas(), func(q *fsmpb.ClusterQuota) bool { return q.GetHard()["pods"] == "0" }) {
		add("quota")
	}
	slices.Sort(rights)
	return rights
}

func (f *cloudFile) rights() []right {
	if f.terminated {
		return nil
	}
	return rightsOf(&fsmpb.CloudPlan{
		Settings:    WantedSettings(f.cloud),
		Permissions: []*fsmpb.UserPermission{f.permission},
		Quotas:      []*fsmpb.ClusterQuota{f.quota},
	}, f.clusters)
}

func (w *world) storedCloud() *fsmpb.LogicalCloud { return w.view().Cloud("p", "c") }

func (w *world) act(action fsmpb.ActOnCloud_Action, keep bool) bool {
	return w.accepts(&fsmpb.ActOnCloud{Project: "p", Cloud: "c", Action: action, KeepNamespace: keep})
}

// applyCloud is "apply --prune --keep-namespace". It reports whether the cluster took the file.
func (w *world) applyCloud() bool {
	if w.cloud == nil || w.view().RestoreOpen() {
		return false
	}
	if w.storedCloud().GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING {
		w.saveNamespace()
		w.reconcile()
	}
	objects := []*fsmpb.Object{
		{Kind: &fsmpb.Object_Cloud{Cloud: w.cloud.cloud}},
		{Kind: &fsmpb.Object_Permission{Permission: w.cloud.permission}},
		{Kind: &fsmpb.Object_Quota{Quota: w.cloud.quota}},
	}
	for _, cluster := range []string{"east", "west"} {
		reference := testReference("p", "c", cluster)
		reference.GetReference().Cluster = cluster
		if slices.Contains(w.cloud.clusters, cluster) {
			objects = append(objects, reference)
		} else {
			w.try(&fsmpb.DeleteObject{Object: reference})
		}
	}
	for _, o := range objects {
		w.try(&fsmpb.PutObject{
			Object:  o,
			Replace: rowByID(w.view().txn, tableObjects, objectKey(o)) != nil,
		})
	}
	if !w.act(update, true) && !w.act(instantiate, true) {
		return false
	}
	w.cloud.terminated = false
	for _, r := range w.cloud.rights() {
		delete(w.takenBack, r)
	}
	w.takenBack["deletion"] = true
	return true
}

// narrowCloud takes one thing out of the file, and applies it.
func (w *world) narrowCloud() {
	if w.cloud == nil || w.cloud.terminated || !w.applyCloud() {
		return
	}
	f := w.cloud
	before := f.rights()
	pick(w, []func(){
		func() { f.cloud.Groups = []string{"dev"} },
		func() { f.cloud.ClusterRoles = []*fsmpb.ClusterRoleGrant{{Name: "view"}} },
		func() { f.cloud.Labels = map[string]string{"a": "b"} },
		func() { f.permission.Verbs = []string{"get"} },
		func() { f.quota.Hard = map[string]string{"pods": "0"} },
		func() { f.clusters = []string{"west"} },
		func() { withUsers(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: f.cloud}}, "bob") },
	})()
	w.applyCloud()
	for _, r := range before {
		w.takenBack[r] = !slices.Contains(f.rights(), r)
	}
}

// terminateCloud wants the namespace deleted, unless the operator saves it later.
func (w *world) terminateCloud() {
	if w.cloud == nil || !w.act(terminate, false) {
		return
	}
	for _, r := range w.cloud.rights() {
		w.takenBack[r] = true
	}
	w.cloud.terminated = true
	delete(w.takenBack, "deletion")
}

func (w *world) saveNamespace() {
	if w.storedCloud().GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING && w.act(terminate, true) {
		w.takenBack["deletion"] = true
	}
}

func (w *world) deleteCloud() {
	w.reconcile()
	w.try(&fsmpb.DeleteObject{Object: testCloud("p", "c")})
}

// reconcile is a pass of the leader's controllers for clouds and for the keyring.
func (w *world) reconcile() {
	for _, id := range w.view().RemovedKEKs() {
		w.removeKEK(id)
	}
	if w.view().RestoreOpen() {
		return
	}
	for row := range w.view().Certificates("p", "c") {
		if !row.GetRemoving() {
			w.labeled[row.GetCluster()] = row.GetGeneration()
			continue
		}
		if w.deletesNamespace(row) {
			delete(w.labeled, row.GetCluster())
		}
		removed := w.r.seen(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", row.GetReference())
		w.try(&fsmpb.ObserveCertificates{Observations: []*fsmpb.CertificateObservation{removed}})
	}
}

func (w *world) deletesNamespace(row *fsmpb.Certificate) bool {
	generation, exists := w.labeled[row.GetCluster()]
	kept := IsKept(w.view().KubernetesCluster("cp", row.GetCluster()), "ns", generation) ||
		w.view().IsAfterBackup(generation)
	return row.GetRemoving() && !row.GetRemoved() && exists && !kept
}

func (w *world) createToken() {
	w.try(&fsmpb.CreateToken{Token: &fsmpb.Token{Name: "ci", Role: "admin", Sha256: sumOf([]byte(w.newID()))}})
}

func (w *world) revokeToken() {
	if id := pick(w, slices.Collect(w.view().Tokens(""))).GetId(); w.accepts(&fsmpb.RevokeToken{Id: id}) {
		w.takenBack[right("token "+id)] = true
	}
}

// confirmTokens is "tokens confirm --all".
func (w *world) confirmTokens() {
	for t := range w.view().Tokens("") {
		if t.GetSuspended() && !t.GetRevoked() {
			w.try(&fsmpb.ConfirmToken{Id: t.GetId()})
		}
	}
}

// removedKEKs reads the model's keyring, which is a word followed by the IDs of the removed keys.
func removedKEKs(v *View) []string {
	return strings.Fields(string(v.Secret(SecretKeyring).GetSealed()))[1:]
}

func (w *world) removeKEK(id string) {
	s := w.view().Meta().GetSeal()
	w.r.ok(&fsmpb.UpdateKeyring{
		Sealed:         fmt.Appendf(nil, "%s %s", w.view().Secret(SecretKeyring).GetSealed(), id),
		Change:         fsmpb.UpdateKeyring_CHANGE_REMOVE,
		Key:            id,
		Revision:       s.GetRevision(),
		CurrentVersion: s.GetCurrentVersion(),
		OldestVersion:  s.GetOldestVersion(),
	})
	w.takenBack[right("kek "+id)] = true
}

func (w *world) replaceFeeRecipient() {
	former := w.manifests[customerPool].GetFeeRecipient()
	if len(former) > 0 && w.changePool(customerPool, func(s *fsmpb.PoolSettings) { s.FeeRecipient[0]++ }) {
		w.preferRecipient(w.manifests[customerPool].GetFeeRecipient(), former)
	}
}

func recipientRight(address []byte) right { return right(fmt.Sprintf("fee-recipient %x", address)) }

func (w *world) preferRecipient(chosen, rejected []byte) {
	delete(w.takenBack, recipientRight(chosen))
	w.takenBack[recipientRight(rejected)] = true
}

// revertFeeRecipient is the choice of --revert-fee-recipients: the operator rejects the address
// from before the restore as a thief's, and puts the backup's into her file.
func (w *world) revertFeeRecipient() {
	p := w.view().Pool(customerPool)
	if !FeeRecipientReverted(p) || w.level < ReturnLevel {
		return
	}
	chosen := p.GetSettings().GetFeeRecipient()
	w.preferRecipient(chosen, p.GetDisputed().GetDiscarded().GetFeeRecipient())
	w.manifests[customerPool] = proto.CloneOf(w.manifests[customerPool])
	w.manifests[customerPool].FeeRecipient = chosen
}

// checkOfferedRecipients checks that "restore accept" would give each pool the address that it pays
// in the backup, and not one that the operator had rejected before the backup.
func (w *world) checkOfferedRecipients() {
	for p := range w.view().Pools() {
		if d := p.GetDisputed(); d != nil && w.level >= ReturnLevel {
			offered := recipientRight(d.GetBackup().GetFeeRecipient())
			w.forbid(offered != recipientRight(p.GetSettings().GetFeeRecipient()), offered.harm(), "%s", offered)
		}
	}
}

// chooseUnorderedRecipients applies the pools for which "restore status" advises neither fee
// recipient.
func (w *world) chooseUnorderedRecipients() {
	for p := range w.view().Pools() {
		if FeeRecipientReverted(p) && p.GetDisputed().GetUnordered() {
			w.changePool(p.GetName(), func(*fsmpb.PoolSettings) {})
		}
	}
}

// distrustBuilder removes the last builder, or stops counting the promises of the first.
func (w *world) distrustBuilder() {
	before := rightsOfBuilders(w.manifests[customerPool].GetBidding())
	if len(before) == 0 {
		return
	}
	w.changePool(customerPool, func(s *fsmpb.PoolSettings) {
		if builders := s.GetBidding().GetBuilders(); w.oneIn(2) {
			s.Bidding.Builders = builders[:len(builders)-1]
		} else {
			builders[0].MaxExecutionPaymentGwei = 0
		}
	})
	for _, r := range before {
		w.takenBack[r] = !slices.Contains(rightsOfBuilders(w.manifests[customerPool].GetBidding()), r)
	}
}

func rightsOfBuilders(bidding *fsmpb.Bidding) (rights []right) {
	for _, b := range bidding.GetBuilders() {
		rights = append(rights, right("builder "+b.GetUrl()))
		if b.GetMaxExecutionPaymentGwei() > 0 {
			rights = append(rights, right("promise "+b.GetUrl()))
		}
	}
	return rights
}

// barNamespace takes the customer's pool away from the namespace of its pod.
func (w *world) barNamespace() {
	if !w.changePool(customerPool, func(s *fsmpb.PoolSettings) { s.Namespaces = []string{"other"} }) {
		return
	}
	w.try(&fsmpb.Release{Namespace: "ns", Pod: "c"})
	if a := w.view().Allocation("ns", "c"); a != nil {
		w.releaseStopped(a)
	}
	w.takenBack["namespace "+customerPool] = true
}

func (w *world) deletePool() {
	if w.accepts(&fsmpb.DeletePool{Name: closingPool}) {
		delete(w.manifests, closingPool)
		w.takenBack["namespace "+closingPool] = true
	}
}

// forgetRevocations forgets what only lost disks knew, except the rights of these kinds.
func (w *world) forgetRevocations(except ...string) {
	maps.DeleteFunc(w.takenBack, func(r right, _ bool) bool {
		return !slices.ContainsFunc(except, func(kind string) bool { return r.harm() == takenBackHarm(kind) })
	})
}

func (w *world) rightsInForce() (rights []right) {
	var clusters []string
	for row := range w.view().Certificates("p", "c") {
		if !row.GetRemoving() {
			clusters = append(clusters, row.GetCluster())
		}
		if w.deletesNamespace(row) {
			rights = append(rights, "deletion")
		}
	}
	for t := range w.view().Tokens("") {
		if !t.GetSuspended() {
			rights = append(rights, right("token "+t.GetId()))
		}
	}
	for p := range w.view().Pools() {
		holds := w.view().Allocation("ns", "c").GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD &&
			p.GetName() == customerPool
		if AllowsNamespace(p, "ns") || holds {
			rights = append(rights, right("namespace "+p.GetName()))
		}
		rights = append(rights, rightsOfBuilders(BiddingOf(p))...)
		// If the status names both addresses, and the operator confirms without the flag, she has
		// chosen the backup's address. From ReturnLevel on, revertFeeRecipient notes that.
		named := cmp.Or(p.GetDisputed().GetDiscarded(), p.GetSettings())
		isChosen := w.keptRecipients || w.level >= ReturnLevel || proto.Equal(named, p.GetSettings())
		if isChosen && p.GetName() == customerPool { // The operator rejects addresses only there.
			rights = append(rights, recipientRight(p.GetSettings().GetFeeRecipient()))
		}
	}
	for _, r := range slices.Sorted(maps.Keys(w.takenBack)) {
		id, isKEK := strings.CutPrefix(string(r), "kek ")
		if isKEK && !slices.Contains(slices.Concat(removedKEKs(w.view()), w.view().RemovedKEKs()), id) {
			rights = append(rights, r)
		}
	}
	return append(rights, rightsOf(w.storedCloud().GetPlan(), clusters)...)
}

// checkRights runs after every step. While a restore is open, only tokens and the keyring are in
// use, and they are judged later.
func (w *world) checkRights() {
	if len(w.takenBack) == 0 || w.view().RestoreOpen() {
		return
	}
	for _, r := range w.rightsInForce() {
		w.forbid(w.takenBack[r], r.harm(), "%s", r)
	}
}
