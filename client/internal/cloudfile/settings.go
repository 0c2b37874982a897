package cloudfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// KeyAlgorithms are the algorithms of users' keys, the default first.
var KeyAlgorithms = []string{
	string(wire.KeyAlgorithmECDSAP256), string(wire.KeyAlgorithmRSA4096), string(wire.KeyAlgorithmEd25519),
}

// KeyAlgorithm parses the name of an algorithm, ignoring case.
func KeyAlgorithm(text string) (wire.KeyAlgorithm, error) {
	at := slices.IndexFunc(KeyAlgorithms, func(name string) bool { return strings.EqualFold(name, text) })
	if at < 0 {
		return "", fmt.Errorf("%.32q: choose one of %s", text, strings.Join(KeyAlgorithms, ", "))
	}
	return wire.KeyAlgorithm(KeyAlgorithms[at]), nil
}

// Expiration parses the lifetime of certificates and returns it in seconds. The text is a Go
// duration or a number of days, such as 90d.
func Expiration(text string) (int64, error) {
	const (
		least = 10 * time.Minute
		most  = 3650 * 24 * time.Hour
	)
	life, err := time.ParseDuration(text)
	if days, ok := strings.CutSuffix(text, "d"); ok {
		life, err = time.ParseDuration(days + "h")
		// The value is clamped first, so that the multiplication cannot overflow.
		life = 24 * max(-most, min(life, most))
	}
	outOfRange := life != 0 && (life < least || life > most)
	if err != nil || outOfRange || life%time.Second != 0 {
		return 0, fmt.Errorf(
			"%.32q: expected whole seconds from 10m to 3650d, such as 8760h or 90d, or 0 for the signer's default",
			text)
	}
	return int64(life / time.Second), nil
}

// PodSecurityLevels are the Pod Security Standards, and "none" for no labels.
var PodSecurityLevels = []string{"restricted", "baseline", "privileged", wire.NoPodSecurity}

// WithPodSecurity returns a copy of labels with the label "enforce" set to a Pod Security level. It
// also sets the label "warn", because with "enforce" alone Kubernetes silently accepts a Deployment
// and then rejects its pods.
func WithPodSecurity(labels map[string]string, level string) (map[string]string, error) {
	if !slices.Contains(PodSecurityLevels, level) {
		return nil, fmt.Errorf("%.32q: choose one of %s", level, strings.Join(PodSecurityLevels, ", "))
	}
	all := map[string]string{}
	maps.Copy(all, labels)
	all[wire.PodSecurityPrefix+"warn"] = level
	maps.DeleteFunc(all, func(name, _ string) bool {
		return level == wire.NoPodSecurity && strings.HasPrefix(name, wire.PodSecurityPrefix)
	})
	all[wire.PodSecurityEnforce] = level
	return all, nil
}

// LabelsToSend returns the labels that a cloud with the stored ones will have. They name the level
// "none" only if there is a level to remove, so that a repetition shows no difference.
func LabelsToSend(wanted, stored map[string]string) map[string]string {
	labels := wire.KeepPodSecurity(wanted, stored)
	if wanted[wire.PodSecurityEnforce] == wire.NoPodSecurity && wire.HasPodSecurity(stored) {
		labels[wire.PodSecurityEnforce] = wire.NoPodSecurity
	}
	if len(labels) == 0 {
		return nil
	}
	return labels
}

// DefaultLevelNote tells the creator of a cloud that the servers have chosen its Pod Security level.
// It is empty if they have not.
func DefaultLevelNote(created wire.LogicalCloud) string {
	level := created.Spec.Labels[wire.PodSecurityDefault]
	if level == "" {
		return ""
	}
	return fmt.Sprintf("namespace %s starts at the Pod Security level %s, unless it exists already: "+
		"only an operator without limits can choose another level", created.Spec.Namespace, level)
}

// Users returns all users of a cloud, the default one first.
func Users(s wire.LogicalCloudSpec) []string { return append([]string{s.User.UserName}, s.Users...) }

// SetUsers replaces the users of a cloud, without duplicates and empty names.
func SetUsers(s *wire.LogicalCloudSpec, users []string) {
	s.User.UserName = ""
	s.Users = nil
	seen := map[string]bool{"": true}
	for _, user := range users {
		if s.User.UserName == "" {
			s.User.UserName = user
		} else if !seen[user] {
			s.Users = append(s.Users, user)
		}
		seen[user] = true
	}
}

// TrimGrants removes users and groups from a cloud's ClusterRoles if they no longer belong to the
// cloud. It drops a role that loses all its users and groups, because that role would otherwise
// apply to every user of the cloud. It also removes the identities of former users.
func TrimGrants(s *wire.LogicalCloudSpec) {
	s.Identities = maps.Clone(s.Identities)
	maps.DeleteFunc(s.Identities, func(user string, _ wire.CloudIdentity) bool {
		return !slices.Contains(Users(*s), user)
	})
	var kept []wire.CloudClusterRole
	for _, role := range s.ClusterRoles {
		left := wire.CloudClusterRole{
			Name:   role.Name,
			Users:  intersection(role.Users, Users(*s)),
			Groups: intersection(role.Groups, s.Groups),
		}
		if appliesToAll(role) || !appliesToAll(left) {
			kept = append(kept, left)
		}
	}
	s.ClusterRoles = kept
}

func appliesToAll(role wire.CloudClusterRole) bool { return len(role.Users)+len(role.Groups) == 0 }

func intersection(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}
