package clouds

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// A certificate cannot be revoked, so a role binding that a user has created for herself would keep
// her kubeconfig working in a namespace that outlives the cloud.

// maxUsers is the most users that a cloud can have had at one time.
const maxUsers = 65

// cloudSubjects recognizes the names by which Kubernetes knows a cloud's users. Each contains a
// hash of the cloud, so no subject of another party matches.
type cloudSubjects struct {
	owner certificate.Owner
	users []string
	// generations has the numbers that the cloud's users have, or may have had.
	generations []uint64
}

func subjectsOf(view *fsm.View, row *fsmpb.Certificate) cloudSubjects {
	cloud := cloudOf(view, row)
	s := cloudSubjects{owner: ownerOf(view, row)}
	for _, u := range fsm.PlannedSettings(cloud).GetUsers() {
		s.users = append(s.users, u.GetName())
		s.generations = append(s.generations, u.GetGeneration())
	}
	// The state forgets the numbers of replaced keys, but an action takes them right after its
	// revision: at most one for the cloud, and one for each user.
	for _, a := range cloud.GetActions() {
		for i := range uint64(maxUsers + 1) {
			s.generations = append(s.generations, a.GetRevision()+1+i)
		}
	}
	slices.Sort(s.generations)
	s.generations = slices.Compact(s.generations)
	return s
}

func (s cloudSubjects) contains(subject rbac.Subject) bool {
	switch {
	case subject.Kind == rbac.ServiceAccountKind:
		return subject.Namespace == AccountNamespace && s.hasAccount(subject.Name)
	case subject.Kind != rbac.UserKind:
		return false
	}
	if account, ok := strings.CutPrefix(subject.Name, "system:serviceaccount:"+AccountNamespace+":"); ok {
		return s.hasAccount(account)
	}
	return s.hasCommonName(subject.Name)
}

func (s cloudSubjects) hasAccount(name string) bool {
	unique := name[strings.LastIndex(name, ".")+1:]
	prefix := "keysteward-" + s.owner.CloudID() + "-g"
	return slices.ContainsFunc(s.generations, func(generation uint64) bool {
		return strings.HasPrefix(unique, fmt.Sprintf("%s%d-", prefix, generation))
	})
}

func (s cloudSubjects) hasCommonName(name string) bool {
	end := strings.LastIndex(name, ":")
	if end < 0 {
		return false
	}
	// The name begins with that of its user, who may have left the cloud. A long one is cut off.
	who := s.owner
	for _, user := range append([]string{name[:end]}, s.users...) {
		if !strings.HasPrefix(user, name[:end]) {
			continue
		}
		for _, who.Generation = range s.generations {
			if who.CommonName(user) == name {
				return true
			}
		}
	}
	return false
}

// unbindUsers takes the users of a cloud that has left the cluster out of other parties' role
// bindings in its namespace. kept is from [clusterWorker.releaseNamespace]. If the API server
// refuses, the removal still finishes, and the returned text adds that to kept.
func (w *clusterWorker) unbindUsers(
	ctx context.Context, c *clusterConnection, row *fsmpb.Certificate, kept string,
) (string, error) {
	view := w.session.View()
	if cloudOf(view, row) == nil || w.hasOtherReference(view, row) {
		return kept, nil
	}
	namespace := cloudOf(view, row).GetNamespace()
	subjects := subjectsOf(view, row)
	var errs []error
	err := listAll("role bindings", "!"+certificate.LabelCloud, func(o metav1.ListOptions) (string, error) {
		list, err := c.rbac.RoleBindings(namespace).List(ctx, o)
		if err != nil {
			return "", err
		}
		for i := range list.Items {
			errs = append(errs, c.removeSubjects(ctx, &list.Items[i], subjects))
		}
		return list.Continue, nil
	})
	var refused []string
	for _, err := range append(errs, err) {
		switch {
		case isDenial(err):
			refused = append(refused, explain(err).detail)
		case err != nil:
			return "", err
		}
	}
	if len(refused) == 0 {
		return kept, nil
	}
	if kept == "" {
		kept = keptAsForeign
	}
	return kept + "; the cloud's users may still have access: take them out of its role bindings with kubectl: " +
		strings.Join(refused, "; "), nil
}

// removeSubjects takes a cloud's users out of a role binding, unless that has changed since it was
// read. The binding is another party's, so it stays even without subjects.
func (c *clusterConnection) removeSubjects(ctx context.Context, b *rbac.RoleBinding, ours cloudSubjects) error {
	others := slices.DeleteFunc(slices.Clone(b.Subjects), ours.contains)
	if len(others) == len(b.Subjects) {
		return nil
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": b.ResourceVersion},
		"subjects": others,
	})
	if err == nil {
		_, err = c.rbac.RoleBindings(b.Namespace).Patch(ctx, b.Name, types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: certificate.FieldManager})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("patch role binding %s: %w", b.Name, err)
	}
	return nil
}
