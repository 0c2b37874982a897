package rsync

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"

	certificates "k8s.io/api/certificates/v1"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// app is the name of the one EMCO application in each of our AppContexts.
const app = "logical-cloud"

// AppContexts that contain objects of these kinds are treated specially.
const (
	KindNamespace = "Namespace"
	KindRequest   = "CertificateSigningRequest"
)

// Record is Keysteward's own metadata about an AppContext. An AppContext is a set of Kubernetes
// objects in etcd, which EMCO's resource synchronizer (rsync) applies to a cluster. The Record is
// written to etcd together with the AppContext.
type Record struct {
	// ID is the AppContext's ID, from [ID]. Two AppContexts must never contain the same object.
	ID string `json:"id"`
	// Version changes when the AppContext must be written and applied again under the same ID. It
	// is set only for the AppContexts of namespaces and for the results of [Context.InPlaceOf].
	Version string `json:"version,omitempty"`
	// Project, Cloud and Generation identify the logical cloud that the AppContext belongs to. Slot
	// names the part of that cloud that the AppContext applies, such as one permission or quota.
	// The caller uses Slot to match an AppContext with its replacement.
	Project    string `json:"project,omitempty"`
	Cloud      string `json:"cloud,omitempty"`
	Generation uint64 `json:"generation,omitempty"`
	Slot       string `json:"slot,omitempty"`
	// Resources lists the objects in the form NAME+KIND, in the order in which rsync applies them.
	Resources []string `json:"resources"`

	// Retired is set just before rsync is asked to uninstall the AppContext. Incomplete is set if
	// rsync had not applied the last object of the AppContext by then.
	Retired    bool `json:"retired,omitempty"`
	Incomplete bool `json:"incomplete,omitempty"`
	// Emptied is set after rsync has failed to delete the objects. rsync does not uninstall twice,
	// so the objects must be applied again before the next attempt. They are applied with empty
	// content, so that they grant no access.
	Emptied bool `json:"emptied,omitempty"`

	// These fields are used only for the AppContext of a namespace. Step says whether it creates
	// the namespace (stepCreate) or sets its labels (stepLabel). Created means that Keysteward
	// created the namespace. Labels and Annotations are those that Keysteward last set.
	Step        string            `json:"step,omitempty"`
	Created     bool              `json:"created,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	// CreatedFor is the project for which Keysteward created the namespace. It is empty once
	// another project has used the namespace, and in the records of versions up to 0.11.0.
	CreatedFor string `json:"createdFor,omitempty"`
	// WantedFor is the project whose clouds want the namespace. It becomes CreatedFor if this
	// AppContext creates the namespace.
	WantedFor string `json:"wantedFor,omitempty"`
}

// Has reports whether the AppContext contains an object of this kind.
func (r *Record) Has(kind string) bool {
	return slices.ContainsFunc(r.Resources, func(name string) bool { return strings.HasSuffix(name, "+"+kind) })
}

// Context is an AppContext for one cluster, with a few objects.
type Context struct {
	Record

	objects []any
}

// ID derives the ID of an AppContext by hashing the JSON of the parts. Like EMCO's IDs, it is a
// 63-bit number in decimal.
func ID(parts ...any) string {
	sum := sha256.Sum256([]byte(jsonText(parts)))
	return strconv.FormatUint(binary.BigEndian.Uint64(sum[:])>>1, 10)
}

// Add adds an object.
func (c *Context) Add(o *kubeclient.ApplyConfiguration) {
	c.Resources = append(c.Resources, o.Metadata.Name+"+"+o.Kind)
	c.objects = append(c.objects, o)
}

// InPlaceOf returns an AppContext that patches an existing object instead of creating a new one.
// The object's name comes from old, and its new content from c. Both AppContexts must have exactly
// one object. The result keeps the ID of old, and uses the ID of c as its version.
func (c *Context) InPlaceOf(old Record) *Context {
	next := &Context{Record: c.Record}
	next.Version = c.ID
	next.ID = old.ID
	next.Resources = nil
	if o, ok := c.objects[0].(*kubeclient.ApplyConfiguration); ok {
		renamed := *o
		renamed.Metadata.Name, _, _ = strings.Cut(old.Resources[0], "+")
		next.Add(&renamed)
	}
	return next
}

// AddRequest adds a CSR unless [certificate.Approve] rejects it. The check is made here, because
// rsync approves any CSR.
func (c *Context) AddRequest(w certificate.Wanted) error {
	w.UID = ""
	csr := certificate.Object(w)
	if err := certificate.Approve(w, csr); err != nil {
		return err
	}
	c.Resources = append(c.Resources, w.Name+"+"+KindRequest)
	c.objects = append(c.objects, csr)
	return nil
}

// keyLayout holds the etcd keys of an AppContext.
type keyLayout struct{ root, active, cluster, clusterName string }

func keyLayoutOf(id, cluster string) keyLayout {
	root := contextKeys + id + "/"
	return keyLayout{root, activeKeys + id + "/", root + "app/" + app + "/cluster/" + cluster + "/", cluster}
}

func (l keyLayout) resource(name string) string { return l.cluster + "resource/" + name + "/" }

// values returns the etcd entries of the context, as EMCO's Distributed Cloud Manager (DCM) would
// write them. Instructions and objects are JSON inside of JSON strings.
func (c *Context) values(l keyLayout) map[string]any {
	values := map[string]any{
		l.root: c.ID,
		// Level and Namespace select the kubeconfig with which the cluster was registered in EMCO.
		l.root + "meta/": map[string]string{
			"Project": c.Project, "LogicalCloud": c.Cloud, "Level": "0", "Namespace": "default",
		},
		l.root + "app/" + app + "/":            app,
		l.root + "app/instruction/order/":      `{"apporder":["` + app + `"]}`,
		l.root + "app/instruction/dependency/": `{"appdependency":{"` + app + `":"go"}}`,
		l.cluster:                              l.clusterName,
		l.resource("instruction/order"):        jsonText(map[string]any{"resorder": c.Resources}),
	}
	// List the objects under "crd-install", so that rsync creates them but never patches existing
	// ones. That list is normally used for the CRDs of Helm charts.
	if c.Step == stepCreate {
		values[l.resource("instruction/order")] = `{"resorder":[]}`
		values[l.resource("instruction/dependency")] = jsonText(map[string]any{
			"resdependency": map[string]any{"crd-install": c.Resources},
		})
	}
	for i, name := range c.Resources {
		key := l.resource(name)
		values[key] = jsonText(c.objects[i])
		if csr, ok := c.objects[i].(*certificates.CertificateSigningRequest); ok {
			values[key+"subresource/approval/"] = jsonText(certificate.Approval(csr, time.Now()).Status.Conditions[0])
			values[key+"subresource/instruction/order/"] = `{"subresorder":["approval"]}`
		}
	}
	return values
}
