package clouds

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

type cloudFields struct {
	namespace, algorithm, expiration, podSecurity string
	users, groups, roles, requests, limits        []string
	labels                                        map[string]string
	annotations                                   []string
	keepNamespace                                 bool

	key     wire.KeyAlgorithm
	seconds int64
}

func (f *cloudFields) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVarP(&f.namespace, "namespace", "n", "", "namespace in each cluster (required to create)")
	flags.Var(repeatedText{&f.users}, "user",
		"user name; repeat the flag for each user; the first is the default user (required to create)")
	flags.StringArrayVar(&f.groups, "group", nil,
		"Kubernetes group from the clusters' own authentication, such as OIDC; repeat the flag for each group")
	flags.StringSliceVar(&f.roles, "cluster-role", nil,
		"existing ClusterRoles that all users and groups get in the namespace, such as view or edit")
	flags.StringToStringVar(&f.labels, "label", nil,
		"namespace labels, such as team=web; repeat the flag or separate them by commas")
	flags.StringArrayVar(&f.annotations, "annotation", nil,
		"namespace annotation, such as contact=web@example.org; repeat the flag for each; '': none")
	flags.BoolVar(&f.keepNamespace, keepNamespaceFlag, false,
		"keep the namespace whenever the cloud is removed from a cluster; =false: delete it even with volume claims")
	kit.WithoutVariable(cmd, keepNamespaceFlag)
	flags.StringSliceVar(&f.requests, "default-requests", nil,
		"default resource requests of containers, such as cpu=100m; '': none")
	flags.StringSliceVar(&f.limits, "default-limits", nil,
		"default resource limits of containers, such as cpu=500m,memory=512Mi; '': none")
	flags.StringVar(&f.podSecurity, "pod-security", "",
		"Pod Security Standard of the namespace: "+strings.Join(cloudfile.PodSecurityLevels, ", "))
	flags.StringVar(&f.algorithm, "key-algorithm", cloudfile.KeyAlgorithms[0],
		"algorithm of the users' keys: "+strings.Join(cloudfile.KeyAlgorithms, ", "))
	flags.StringVar(&f.expiration, "expiration", "0",
		"certificate lifetime, 10m to 3650d; 0: default of the cluster's signer")
	kit.Complete(cmd, "key-algorithm", cloudfile.KeyAlgorithms...)
	kit.Complete(cmd, "pod-security", cloudfile.PodSecurityLevels...)
	kit.Complete(cmd, "cluster-role", "view", "edit", "admin")
}

// repeatedText is a flag that can be repeated to give several values. It reports its type as
// "string" to stay compatible with releases in which the flag took a single value.
type repeatedText struct{ values *[]string }

func (r repeatedText) String() string { return strings.Join(*r.values, ",") }

func (repeatedText) Type() string { return "string" }

func (r repeatedText) Set(value string) error {
	*r.values = append(*r.values, value)
	return nil
}

func (f *cloudFields) check(cmd *cobra.Command, isNew bool) (err error) {
	if isNew {
		if err := kit.RequireFlags(cmd, "namespace", "user"); err != nil {
			return err
		}
	}
	f.key, err = cloudfile.KeyAlgorithm(f.algorithm)
	if err != nil {
		return kit.Usagef("--key-algorithm %w", err)
	}
	f.seconds, err = cloudfile.Expiration(f.expiration)
	if err != nil {
		return kit.Usagef("--expiration %w", err)
	}
	if _, err := cloudfile.WithPodSecurity(nil, cmp.Or(f.podSecurity, "none")); err != nil {
		return kit.Usagef("--pod-security %w", err)
	}
	for _, pair := range slices.Concat(f.requests, f.limits) {
		if !strings.Contains(pair, "=") {
			return kit.Usagef(
				"--default-requests and --default-limits: %.64q: expected NAME=QUANTITY, such as memory=512Mi",
				pair)
		}
	}
	f.annotations = slices.DeleteFunc(f.annotations, func(pair string) bool { return pair == "" })
	for _, pair := range f.annotations {
		if !strings.Contains(pair, "=") {
			return kit.Usagef("--annotation %.64q: expected NAME=VALUE, such as contact=web@example.org", pair)
		}
	}
	for _, user := range f.users {
		if strings.Contains(user, ",") {
			printNotes(cmd,
				"warning: "+kit.Quoted([]string{user})+" is taken as one user's name: "+
					"repeat --user to add several users")
		}
	}
	return nil
}

func (f *cloudFields) apply(
	_ context.Context, cmd *cobra.Command, _ *client.Client, _ []string, l *wire.LogicalCloud,
) (err error) {
	s := &l.Spec
	isNew := l.Spec.Namespace == ""
	storedLabels := s.Labels
	l.Status = wire.LogicalCloudSummary{}
	for flag, set := range map[string]func(){
		"namespace":        func() { s.Namespace = f.namespace },
		"user":             func() { cloudfile.SetUsers(s, f.users) },
		"group":            func() { s.Groups = f.groups },
		"label":            func() { s.Labels = replaceLabels(s.Labels, f.labels) },
		"annotation":       func() { s.Annotations = parsePairs(f.annotations) },
		"key-algorithm":    func() { s.KeyAlgorithm = f.key },
		"expiration":       func() { s.ExpirationSeconds = f.seconds },
		"default-requests": func() { s.DefaultRequests = parsePairs(f.requests) },
		"default-limits":   func() { s.DefaultLimits = parsePairs(f.limits) },
		"cluster-role": func() {
			s.ClusterRoles = kit.Each(f.roles, func(name string) wire.CloudClusterRole {
				return wire.CloudClusterRole{Name: name}
			})
		},
	} {
		if isNew || cmd.Flags().Changed(flag) {
			set()
		}
	}
	if cmd.Flags().Changed(keepNamespaceFlag) {
		s.KeepNamespace = &f.keepNamespace
	}
	cloudfile.TrimGrants(s)
	if f.podSecurity != "" {
		s.Labels, err = cloudfile.WithPodSecurity(s.Labels, f.podSecurity)
	}
	s.Labels = cloudfile.LabelsToSend(s.Labels, storedLabels)
	return err
}

func parsePairs(list []string) map[string]string {
	all := map[string]string{}
	for _, pair := range list {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

// replaceLabels returns the given labels together with the old Pod Security labels. Pod Security
// labels are only removed by "--pod-security none".
func replaceLabels(old, given map[string]string) map[string]string {
	labels := map[string]string{}
	maps.Copy(labels, old)
	maps.DeleteFunc(labels, func(name, _ string) bool { return !strings.HasPrefix(name, wire.PodSecurityPrefix) })
	maps.Copy(labels, given)
	return labels
}
