package fsm

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var kindTexts = map[byte]string{
	kindProject: "project", kindProvider: "cluster provider", kindCluster: "Kubernetes cluster", kindCloud: "logical cloud",
	kindReference: "cluster reference", kindPermission: "user permission", kindQuota: "cluster quota", kindKeyValues: "key-values",
	kindUserKey: "user key", kindClusterLabel: "cluster label", kindClusterKeyValues: "cluster key-values", kindController: "controller",
}

// actionNames are the kinds of objects in the actions of audit records.
var actionNames = map[byte]string{
	kindProject: "project", kindProvider: "provider", kindCluster: "cluster", kindCloud: "cloud",
	kindReference: "reference", kindPermission: "permission", kindQuota: "quota", kindKeyValues: "key-values",
	kindClusterLabel: "cluster-label", kindClusterKeyValues: "cluster-key-values", kindController: "controller",
}

// objectText names an object for people: logical cloud p/c.
func objectText(o *fsmpb.Object) string {
	kind, names := objectNames(o)
	return kindTexts[kind] + " " + strings.Join(names, "/")
}

func objectPath(o *fsmpb.Object) string {
	_, names := objectNames(o)
	return strings.Join(names, "/")
}

func (w *entryTxn) recordObject(o *fsmpb.Object, done string) {
	kind, _ := objectNames(o)
	detail := ""
	switch k := o.GetKind().(type) {
	case *fsmpb.Object_Cluster:
		detail = k.Cluster.GetServer()
	case *fsmpb.Object_Cloud:
		detail = cloudText(k.Cloud)
	case *fsmpb.Object_Reference:
		detail = k.Reference.GetProvider() + "/" + k.Reference.GetCluster()
	case *fsmpb.Object_Provider:
		if r := k.Provider.GetRsync(); r != nil {
			detail = "rsync " + r.GetAddress() + listText("etcd", r.GetEtcdEndpoints())
		}
	case *fsmpb.Object_Permission:
		detail = permissionText(k.Permission) + listText("names", k.Permission.GetResourceNames()) + subjectsText(k.Permission)
	}
	w.record(actionNames[kind]+"."+done, objectPath(o), detail)
}

func cloudText(c *fsmpb.LogicalCloud) string {
	if c.GetAdmin() {
		return "level 0"
	}
	parts := []string{fmt.Sprintf("namespace %s, user %s%s", c.GetNamespace(), c.GetUser(), subjectsText(c))}
	for _, role := range c.GetClusterRoles() {
		parts = append(parts, "ClusterRole "+role.GetName()+subjectsText(role))
	}
	return strings.Join(parts, "; ")
}

func permissionText(p *fsmpb.UserPermission) string {
	where := "namespace " + p.GetNamespace()
	if p.GetNamespace() == "" {
		where = "all namespaces"
	}
	return fmt.Sprintf("%s of %s in %s", strings.Join(p.GetVerbs(), ","), strings.Join(p.GetResources(), ","), where)
}

type subjects interface {
	GetUsers() []string
	GetGroups() []string
}

func subjectsText(s subjects) string {
	return listText("users", s.GetUsers()) + listText("groups", s.GetGroups())
}

func listText(what string, list []string) string {
	if len(list) == 0 {
		return ""
	}
	return ", " + what + " " + truncateList(list)
}
