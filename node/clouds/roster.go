package clouds

import (
	"context"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// keepUnusedMembersFor is how long a member's account outlives its last token.
const keepUnusedMembersFor = 31 * 24 * time.Hour

// accountRoster has the service accounts of one cloud's users in one Kubernetes cluster. Each user
// who logs in with tokens has an account in the cloud's plan (its desired objects). A team, which
// is a user that stands for an OIDC group, also has an account for each member. The members'
// accounts are recorded only in Kubernetes. A nil roster has no accounts.
type accountRoster struct {
	view *fsm.View
	now  time.Time
	// planned has the account of each user who logs in with tokens.
	planned map[string]string
	// suspended marks the planned accounts whose person is suspended.
	suspended map[string]bool
	// teams has the user for each value of certificate.LabelTeam.
	teams map[string]string
	// members has the accounts of each user that is a team, once [accountRoster.addMembers] was
	// called.
	members map[string][]string
}

// newAccountRoster returns a roster that has no team members yet. main must be the progress record
// that tracks the cloud's objects (the main row), not the record of an additional user.
func newAccountRoster(view *fsm.View, main *fsmpb.Certificate, now time.Time) *accountRoster {
	r := &accountRoster{
		view: view, now: now, planned: make(map[string]string), suspended: make(map[string]bool),
		teams: make(map[string]string), members: make(map[string][]string),
	}
	for _, u := range fsm.PlannedSettings(view.Cloud(main.GetProject(), main.GetCloud())).GetUsers() {
		row := view.CertificateFor(main.GetProject(), main.GetCloud(), main.GetReference(), u.GetGeneration())
		if row.GetAccountRevision() == 0 {
			continue
		}
		account := AccountName(view, row)
		r.planned[u.GetName()] = account
		if view.IsSuspended(u.GetIdentity().GetEmail(), u.GetIdentity().GetSubject()) {
			r.suspended[account] = true
		}
		if u.GetIdentity().GetGroup() != "" {
			r.teams[teamLabel(view, row)] = u.GetName()
		}
	}
	return r
}

func teamLabel(view *fsm.View, row *fsmpb.Certificate) string {
	return ownerOf(view, row).ObjectName(kindUser, cloudOf(view, row).GetUser())
}

// accountsOf reports whether a user logs in with tokens, and returns the user's planned account
// and, for a team, the accounts of its members.
func (r *accountRoster) accountsOf(user string) (planned, members []string, withTokens bool) {
	if r == nil {
		return nil, nil, false
	}
	account, withTokens := r.planned[user]
	if withTokens && !r.suspended[account] {
		planned = []string{account}
	}
	return planned, r.members[user], withTokens
}

// names returns the accounts of all users and members.
func (r *accountRoster) names() map[string]bool {
	names := make(map[string]bool)
	for user := range r.planned {
		planned, members, _ := r.accountsOf(user)
		for _, name := range slices.Concat(planned, members) {
			names[name] = true
		}
	}
	return names
}

// teamOf returns the name of the team (a user of the cloud) whose rights an account must have, or
// "" if there is none. The account's name must agree with its team label. Names cannot be changed,
// so a user who may label accounts cannot move her own account into another team.
func (r *accountRoster) teamOf(account metav1.Object) string {
	team := account.GetLabels()[certificate.LabelTeam]
	if r.teams[team] == "" || !strings.HasSuffix(account.GetName(), "."+team) || isOfSuspendedPerson(r.view, account) {
		return ""
	}
	used, err := time.Parse(time.DateOnly, account.GetAnnotations()[certificate.AnnotationLastUsed])
	if err != nil || r.now.Sub(used) > keepUnusedMembersFor {
		return ""
	}
	return r.teams[team]
}

func isOfSuspendedPerson(view *fsm.View, account metav1.Object) bool {
	holder := lastTokenHolder(account)
	return view.IsSuspended(holder.Email, holder.Subject)
}

// addMembers adds the accounts that belong to members of a team, and returns their names.
func (r *accountRoster) addMembers(accounts []metav1.Object) map[string]bool {
	added := make(map[string]bool)
	for _, account := range accounts {
		if user := r.teamOf(account); user != "" {
			r.members[user] = append(r.members[user], account.GetName())
			added[account.GetName()] = true
		}
	}
	for _, names := range r.members {
		slices.Sort(names)
	}
	return added
}

// listAccounts returns our service accounts that match requirements, which is appended to the label
// selector. So requirements must be empty or begin with a comma.
func (c *clusterConnection) listAccounts(ctx context.Context, requirements string) ([]metav1.Object, error) {
	return c.selectAccounts(ctx, c.selector+requirements)
}

func (c *clusterConnection) selectAccounts(ctx context.Context, selector string) ([]metav1.Object, error) {
	var accounts []metav1.Object
	err := listAll("service accounts", selector, func(o metav1.ListOptions) (string, error) {
		list, err := c.metadata.Resource(serviceAccounts).Namespace(AccountNamespace).List(ctx, o)
		if err != nil {
			return "", err
		}
		for i := range list.Items {
			accounts = append(accounts, &list.Items[i])
		}
		return list.Continue, nil
	})
	return accounts, err
}

// readMembers fills in a cloud's members from Kubernetes, and returns their names. If we are no
// longer allowed to list service accounts, the cloud counts as having no members, so that other
// access can still be withdrawn.
func (c *clusterConnection) readMembers(
	ctx context.Context, r *accountRoster, who certificate.Owner,
) (map[string]bool, error) {
	if len(r.teams) == 0 {
		return r.addMembers(nil), nil
	}
	accounts, err := c.listAccounts(ctx, ","+certificate.LabelCloud+"="+who.CloudID())
	if err != nil && !lacksOptionalRight(serviceAccounts, err) {
		return nil, err
	}
	return r.addMembers(accounts), nil
}
