package fsm

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// numberUsers gives each user of the plan a generation: the one in known, or a new one. It deletes
// the keys of all other generations.
func (w *entryTxn) numberUsers(c *fsmpb.LogicalCloud, known []*fsmpb.CloudUser) {
	if c.GetPlan().GetSettings() == nil {
		return
	}
	c.Plan.Settings = proto.CloneOf(c.GetPlan().GetSettings())
	for _, u := range c.GetPlan().GetSettings().GetUsers() {
		if i := slices.IndexFunc(known, func(k *fsmpb.CloudUser) bool { return k.GetName() == u.GetName() }); i >= 0 {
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

// userName is the planned user with a generation, empty if there is none.
func userName(c *fsmpb.LogicalCloud, generation uint64) string {
	for _, u := range PlannedSettings(c).GetUsers() {
		if u.GetGeneration() == generation {
			return u.GetName()
		}
	}
	return ""
}

// hasInvalidUser reports whether a name is empty or duplicate.
func hasInvalidUser(c *fsmpb.LogicalCloud) bool {
	names := append([]string{"", c.GetUser()}, c.GetUsers()...)
	slices.Sort(names)
	return len(slices.Compact(names)) < len(names)
}

func generationName(generation uint64) string { return strconv.FormatUint(generation, 10) }

func (w *entryTxn) userKeys(c *fsmpb.LogicalCloud) []*fsmpb.Object {
	return gather(objectsUnder(w.txn, kindUserKey, c.GetProject(), c.GetMetadata().GetName()))
}

// CloudFor returns a cloud as it is planned for the user with a generation: with that user's name,
// generation and key, and the planned labels and expiration. If no user has the generation, it has
// no user, and the cloud's own generation. It is nil if the cloud does not exist.
func (v *View) CloudFor(project, name string, generation uint64) *fsmpb.LogicalCloud {
	return (&entryTxn{txn: v.txn}).cloudFor(project, name, generation)
}

func (w *entryTxn) cloudFor(project, name string, generation uint64) *fsmpb.LogicalCloud {
	o := w.cloud(project, name)
	settings := o.GetCloud().GetPlan().GetSettings()
	if settings == nil {
		return o.GetCloud()
	}
	_, c := copyCloud(o)
	c.User, c.Labels, c.ExpirationSeconds = userName(c, generation), settings.GetLabels(), settings.GetExpirationSeconds()
	if c.GetUser() != "" && generation != c.GetGeneration() {
		c.Generation, c.Key = generation, w.object(kindUserKey, project, name, generationName(generation)).GetUserKey().GetKey()
	}
	return c
}

// CertificateFor returns the row of the user with a generation, or else the reference's main row.
func (v *View) CertificateFor(project, cloud, reference string, generation uint64) *fsmpb.Certificate {
	return (&entryTxn{txn: v.txn}).certificateFor(project, cloud, reference, generation)
}

func (w *entryTxn) certificateFor(project, cloud, reference string, generation uint64) *fsmpb.Certificate {
	if row := first[*fsmpb.Certificate](w.txn, tableCertificates, path(project, cloud, reference, generationName(generation))); row != nil {
		return row
	}
	return first[*fsmpb.Certificate](w.txn, tableCertificates, path(project, cloud, reference))
}

// storeKey stores the key of a user of a cloud.
func (w *entryTxn) storeKey(o *fsmpb.Object, generation uint64, key *fsmpb.CloudKey) {
	next, c := copyCloud(o)
	c.Key = key
	if generation != c.GetGeneration() {
		next = &fsmpb.Object{Kind: &fsmpb.Object_UserKey{UserKey: &fsmpb.UserKey{
			Project: c.GetProject(), Cloud: c.GetMetadata().GetName(), Generation: generation, Key: key,
		}}}
	}
	w.putObject(next)
}
