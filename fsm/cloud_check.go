package fsm

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// checkObjects checks the invariants of logical clouds. The parents of every object must exist, and
// a cloud must have no key or certificate from an earlier generation.
func (c *invariantChecker) checkObjects() {
	w := &entryTxn{txn: c.view.txn, meta: c.meta}
	generations := make(map[uint64]string)
	for o := range rowsFrom(c.view.txn, tableObjects, nil) {
		if refusal := checkObject(o); refusal != nil {
			c.failf("%s: %w", objectText(o), refusal)
		}
		if refusal := cmp.Or(w.clouds().checkParents(o), w.clouds().checkIdentitiesGetTokens(o)); refusal != nil {
			c.failf("%s: %w", objectText(o), refusal)
		}
		if k := o.GetUserKey(); k != nil {
			owner := w.clouds().cloudForUser(k.GetProject(), k.GetCloud(), k.GetGeneration())
			if !IsUp(owner) || owner.GetKey() != k.GetKey() {
				c.failf("%s belongs to no user", objectText(o))
			}
		}
		if cloud := o.GetCloud(); cloud != nil {
			c.checkCloud(o, cloud, generations)
		}
	}
	for row := range rowsFrom(c.view.txn, tableCertificates, nil) {
		c.checkCertificate(w, row)
	}
}

func (c *invariantChecker) checkCloud(o *fsmpb.Object, cloud *fsmpb.LogicalCloud, generations map[uint64]string) {
	g := cloud.GetGeneration()
	created := cloud.GetState() == fsmpb.CloudState_CLOUD_STATE_CREATED
	if created != (g == 0) || created != (cloud.GetPlan() == nil) || g > c.meta.GetGeneration() {
		c.failf("%s is %s in generation %d of %d", objectText(o), stateText(cloud), g, c.meta.GetGeneration())
	}
	if other, taken := generations[g]; g != 0 && taken {
		c.failf("generation %d is that of %s and of %s", g, objectText(o), other)
	}
	generations[g] = objectText(o)
	if cloud.GetKey() != nil && !IsUp(cloud) {
		c.failf("%s is %s and has a key", objectText(o), stateText(cloud))
	}
	if cloud.GetKey() != nil && checkCloudKey(cloud.GetKey()) != nil {
		c.failf("%s has a key that is none", objectText(o))
	}
	w := &entryTxn{txn: c.view.txn, meta: c.meta}
	if s := w.clouds().cloudState(cloud); s != cloud.GetState() {
		c.failf("%s is %s, by its certificates it is %s", objectText(o), stateText(cloud), StateText(s))
	}
	if IsUp(cloud) {
		c.checkUsers(o, cloud)
	}
}

// checkUsers checks that every user of the cloud has a certificate row for every Kubernetes cluster
// in the plan.
func (c *invariantChecker) checkUsers(o *fsmpb.Object, cloud *fsmpb.LogicalCloud) {
	if cloud.GetKey() != nil && userName(cloud, cloud.GetGeneration()) == "" {
		c.failf("%s has the key of a removed user", objectText(o))
	}
	for _, reference := range cloud.GetPlan().GetReferences() {
		main := c.view.Certificate(cloud.GetProject(), cloud.GetMetadata().GetName(), reference)
		if c.view.KubernetesCluster(main.GetProvider(), main.GetCluster()) == nil {
			c.failf("%s has no cluster for reference %s of its plan", objectText(o), reference)
		}
		for _, u := range PlannedSettings(cloud).GetUsers() {
			row := c.view.CertificateFor(cloud.GetProject(), cloud.GetMetadata().GetName(),
				reference, u.GetGeneration())
			if row.GetGeneration() != u.GetGeneration() || !sameLocation(row, main) {
				c.failf("%s has no row of user %s for reference %s", objectText(o), u.GetName(), reference)
			}
		}
	}
}

func (c *invariantChecker) checkCertificate(w *entryTxn, row *fsmpb.Certificate) {
	cloud := w.clouds().cloudForUser(row.GetProject(), row.GetCloud(), row.GetGeneration())
	name := certificatePath(row)
	switch {
	case cloud == nil:
		c.failf("certificate %s is of no cloud", name)
		return
	case row.GetGeneration() != cloud.GetGeneration():
		c.failf("certificate %s is of generation %d, the cloud of %d", name, row.GetGeneration(), cloud.GetGeneration())
	case row.GetRemoving() == (IsUp(cloud) && !w.clouds().isLeaving(row)):
		c.failf("certificate %s is being removed: %t, the cloud is %s", name, row.GetRemoving(), stateText(cloud))
	case row.GetPem() != "" && (cloud.GetKey() == nil || row.GetRemoving()):
		c.failf("certificate %s is there without its key", name)
	case row.GetApplied() > row.GetWanted(),
		!row.GetRemoving() && !row.GetUserOnly() && row.GetWanted() != cloud.GetPlan().GetRevision():
		c.failf("certificate %s has revision %d of %d, the plan is %d",
			name, row.GetApplied(), row.GetWanted(), cloud.GetPlan().GetRevision())
	}
	c.checkCertificateState(row, cloud)
}

func (c *invariantChecker) checkCertificateState(row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud) {
	name := certificatePath(row)
	mayGetCertificate := !row.GetRemoving() && row.GetState() != certificateNotNeeded
	if HasIdentity(cloud, row.GetGeneration()) && (mayGetCertificate || cloud.GetKey() != nil) {
		c.failf("certificate %s, or its key, is for a user with an identity", name)
	}
	if row.GetState() == certificateNotNeeded {
		if row.GetPem() != "" || (row.GetAccountRevision() == 0) != (cloud.GetUser() == "") {
			c.failf("certificate %s is not needed, but its user has no service account", name)
		}
		return
	}
	if row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED && row.GetPem() == "" {
		c.failf("certificate %s was issued and is empty", name)
	}
	wasRequested := row.GetState() > certificateWanted
	if wasRequested && (cloud.GetKey() == nil || row.GetRequestName() == "") {
		c.failf("certificate %s is %v without a key or a request", name, row.GetState())
	}
}

// numberUsers gives each user in the cloud's plan a generation number, which identifies that user's
// key and certificates. Users that are listed in known keep their number unless their identity has
// changed, and all others get a new one. Keys whose number no longer belongs to a user are deleted.
func (w cloudTxn) numberUsers(c *fsmpb.LogicalCloud, known []*fsmpb.CloudUser) {
	if c.GetPlan().GetSettings() == nil {
		return
	}
	c.Plan.Settings = proto.CloneOf(c.GetPlan().GetSettings())
	for _, u := range c.GetPlan().GetSettings().GetUsers() {
		i := slices.IndexFunc(known, func(k *fsmpb.CloudUser) bool { return k.GetName() == u.GetName() })
		if i >= 0 && proto.Equal(known[i].GetIdentity(), u.GetIdentity()) {
			u.Generation = known[i].GetGeneration()
		} else {
			u.Generation = w.nextGeneration()
		}
	}
	if userName(c, c.GetGeneration()) == "" {
		c.Key = nil
	}
	for _, o := range w.userKeys(c) {
		if userName(c, o.GetUserKey().GetGeneration()) == "" {
			w.dropObject(o)
		}
	}
}

// userName looks up a user in the cloud's plan by generation number, which serves as the user's ID.
// It returns the user's name, or "" if there is no such user.
func userName(c *fsmpb.LogicalCloud, generation uint64) string {
	for _, u := range PlannedSettings(c).GetUsers() {
		if u.GetGeneration() == generation {
			return u.GetName()
		}
	}
	return ""
}

// hasInvalidUser reports whether the name of one of the cloud's users is empty or duplicate.
func hasInvalidUser(c *fsmpb.LogicalCloud) bool {
	names := append([]string{"", c.GetUser()}, c.GetUsers()...)
	slices.Sort(names)
	return len(slices.Compact(names)) < len(names)
}

func generationName(generation uint64) string { return strconv.FormatUint(generation, 10) }

func (w cloudTxn) userKeys(c *fsmpb.LogicalCloud) []*fsmpb.Object {
	return collectRows(objectsUnder(w.txn, kindUserKey, c.GetProject(), c.GetMetadata().GetName()))
}

// CloudFor returns a logical cloud with the name, generation number and key of one of its users
// filled in. The argument generation selects the user, because each user has a unique number.
// Labels and expiration come from the cloud's plan, which is its configuration as of the last
// instantiate or update.
//
// If no user has that number, the result has no user and keeps the cloud's own generation. CloudFor
// returns nil if the cloud does not exist.
func (v *View) CloudFor(project, name string, generation uint64) *fsmpb.LogicalCloud {
	return (&entryTxn{txn: v.txn}).clouds().cloudForUser(project, name, generation)
}

func (w cloudTxn) cloudForUser(project, name string, generation uint64) *fsmpb.LogicalCloud {
	o := w.cloud(project, name)
	settings := o.GetCloud().GetPlan().GetSettings()
	if settings == nil {
		return o.GetCloud()
	}
	_, c := copyCloud(o)
	c.User = userName(c, generation)
	c.Labels = settings.GetLabels()
	c.ExpirationSeconds = settings.GetExpirationSeconds()
	if c.GetUser() != "" && generation != c.GetGeneration() {
		c.Key = w.object(kindUserKey, project, name, generationName(generation)).GetUserKey().GetKey()
		c.Generation = generation
	}
	return c
}

// CertificateFor returns the row that tracks one user's certificate in one of a cloud's Kubernetes
// clusters. The argument reference selects the cluster, and generation is the user's unique number.
// If the user has no separate row, the result is the cloud's main row for that cluster (see
// [View.Certificate]).
func (v *View) CertificateFor(project, cloud, reference string, generation uint64) *fsmpb.Certificate {
	return (&entryTxn{txn: v.txn}).clouds().certificateForUser(project, cloud, reference, generation)
}

func (w cloudTxn) certificateForUser(project, cloud, reference string, generation uint64) *fsmpb.Certificate {
	userRowID := pathKey(project, cloud, reference, generationName(generation))
	if row := rowByID(w.txn, tableCertificates, userRowID); row != nil {
		return row
	}
	return rowByID(w.txn, tableCertificates, pathKey(project, cloud, reference))
}

// storeKey stores the key of a user of a cloud.
func (w cloudTxn) storeKey(o *fsmpb.Object, generation uint64, key *fsmpb.CloudKey) {
	next, c := copyCloud(o)
	c.Key = key
	if generation != c.GetGeneration() {
		next = &fsmpb.Object{Kind: &fsmpb.Object_UserKey{UserKey: &fsmpb.UserKey{
			Project: c.GetProject(), Cloud: c.GetMetadata().GetName(), Generation: generation, Key: key,
		}}}
	}
	w.putObject(next)
}
