package kubetest

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	authentication "k8s.io/api/authentication/v1"
	certificates "k8s.io/api/certificates/v1"
	v1 "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

// This file has the objects of a [Simulated], with their lists and watches.

type object interface {
	metav1.Object
	runtime.Object
}

// location names an object, or a list if name is empty.
type location struct{ resource, namespace, name string }

type watchEvent struct {
	Type   watch.EventType `json:"type"`
	Object object          `json:"object"`
}

var objectPath = regexp.MustCompile(
	`^/(?:api|apis/[^/]+)/v1(?:/namespaces/([^/]+))?/([^/]+)(?:/([^/]+))?(?:/approval)?$`)

var knownTypes = sync.OnceValue(func() *runtime.Scheme {
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(
		apps.AddToScheme, authentication.AddToScheme, certificates.AddToScheme, v1.AddToScheme, rbac.AddToScheme)
	utilruntime.Must(groups.AddToScheme(scheme))
	return scheme
})

// kindsByResource maps "pods" to Pod, and so on.
var kindsByResource = sync.OnceValue(func() map[string]schema.GroupVersionKind {
	kinds := map[string]schema.GroupVersionKind{}
	for kind := range knownTypes().AllKnownTypes() {
		kinds[pluralOf(kind)] = kind
	}
	return kinds
})

func pluralOf(kind schema.GroupVersionKind) string {
	plural, _ := meta.UnsafeGuessKindToResource(kind)
	return plural.Resource
}

func locationOf(o object) location {
	return location{pluralOf(o.GetObjectKind().GroupVersionKind()), o.GetNamespace(), o.GetName()}
}

var decoder = sync.OnceValue(func() runtime.Decoder {
	return serializer.NewCodecFactory(knownTypes()).UniversalDeserializer()
})

// decodeBody decodes protobuf or JSON. If into is nil, it creates the object.
func decodeBody(r *http.Request, into runtime.Object) (runtime.Object, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	decoded, _, err := decoder().Decode(body, nil, into)
	return decoded, err
}

// Add stores an object, and sets its UID. The caller must not change it afterwards.
func (k *Simulated) Add(o object) {
	k.tb.Helper()
	kinds, _, err := knownTypes().ObjectKinds(o)
	require.NoError(k.tb, err)
	o.GetObjectKind().SetGroupVersionKind(kinds[0])
	k.mu.Lock()
	defer k.mu.Unlock()
	k.store(o)
}

func (k *Simulated) store(o object) {
	at := locationOf(o)
	change := watch.Added
	o.SetUID(types.UID(at.resource + "-" + strconv.Itoa(len(k.events))))
	o.SetCreationTimestamp(metav1.Now())
	if old := k.objects[at]; old != nil {
		change = watch.Modified
		o.SetUID(old.GetUID())
		o.SetCreationTimestamp(old.GetCreationTimestamp())
	}
	o.SetResourceVersion(strconv.Itoa(len(k.events) + 1))
	k.objects[at] = o
	k.publish(watchEvent{change, o})
}

func (k *Simulated) publish(e watchEvent) {
	k.events = append(k.events, e)
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *Simulated) serveObjects(w http.ResponseWriter, r *http.Request) {
	parts := objectPath.FindStringSubmatch(r.URL.Path)
	if parts == nil || kindsByResource()[parts[2]].Empty() {
		k.fail(w, r, errors.New("this stand-in does not serve that path"))
		return
	}
	at := location{resource: parts[2], namespace: parts[1], name: parts[3]}
	lists := r.Method == http.MethodGet && at.name == ""
	if user := callerOf(r); user != simulatedAdmin {
		if !lists || at.resource != "pods" {
			k.fail(w, r, errors.New("it has the certificate of "+user+", and not that of the administrator"))
			return
		}
		if !k.mayListPods(user, at.namespace) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
	}
	serve := k.serveObject
	if lists {
		serve = k.serveList
	}
	if err := serve(w, r, at); err != nil {
		k.fail(w, r, err)
	}
}

func (k *Simulated) serveObject(w http.ResponseWriter, r *http.Request, at location) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	old := k.objects[at]
	applies := r.Header.Get("Content-Type") == string(types.ApplyPatchType)
	switch {
	case old == nil && !applies && r.Method != http.MethodPost:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodGet:
		k.answer(w, old)
	case r.Method == http.MethodDelete:
		return k.delete(w, r, old)
	case r.Method == http.MethodPatch && !applies:
		return k.patchLabels(w, r, old)
	default:
		return k.write(w, r, at)
	}
	return nil
}

// write creates or replaces an object.
func (k *Simulated) write(w http.ResponseWriter, r *http.Request, at location) error {
	decoded, err := decodeBody(r, nil)
	if err != nil {
		return err
	}
	o, ok := decoded.(object)
	if !ok {
		return errors.New("the body has no metadata")
	}
	o.GetObjectKind().SetGroupVersionKind(kindsByResource()[at.resource])
	o.SetNamespace(at.namespace)
	old := k.objects[locationOf(o)]
	outdated := old != nil && o.GetResourceVersion() != "" && o.GetResourceVersion() != old.GetResourceVersion()
	if outdated || (old != nil && r.Method == http.MethodPost) {
		w.WriteHeader(http.StatusConflict)
		return nil
	}
	if err := checkWrite(r, old, o); err != nil {
		return err
	}
	k.store(o)
	k.answer(w, o)
	if csr, ok := o.(*certificates.CertificateSigningRequest); ok {
		return k.signIfApproved(csr.DeepCopy())
	}
	return nil
}

func (k *Simulated) signIfApproved(csr *certificates.CertificateSigningRequest) error {
	if countConditions(csr, certificates.CertificateApproved) == 0 {
		return nil
	}
	block, _ := pem.Decode(csr.Spec.Request)
	if block == nil {
		return errors.New("spec.request is not PEM")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return err
	}
	csr.Status.Certificate = k.ca.SignRequest(k.tb, request)
	k.store(csr)
	return nil
}

// patchLabels applies the labels of a merge patch.
func (k *Simulated) patchLabels(w http.ResponseWriter, r *http.Request, old object) error {
	var patch struct {
		Metadata struct {
			Labels map[string]*string `json:"labels"`
		} `json:"metadata"`
	}
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
		return err
	}
	merged := labels.Merge(old.GetLabels(), nil)
	for name, value := range patch.Metadata.Labels {
		delete(merged, name)
		if value != nil {
			merged[name] = *value
		}
	}
	o, _ := old.DeepCopyObject().(object)
	o.SetLabels(merged)
	k.store(o)
	k.answer(w, o)
	return nil
}

func (k *Simulated) delete(w http.ResponseWriter, r *http.Request, old object) error {
	var options metav1.DeleteOptions
	if r.ContentLength != 0 {
		if _, err := decodeBody(r, &options); err != nil {
			return err
		}
	}
	if err := checkDeletion(old, options); err != nil {
		return err
	}
	delete(k.objects, locationOf(old))
	last, _ := old.DeepCopyObject().(object)
	last.SetResourceVersion(strconv.Itoa(len(k.events) + 1))
	k.publish(watchEvent{watch.Deleted, last})
	k.answer(w, last)
	return nil
}

func (k *Simulated) serveList(w http.ResponseWriter, r *http.Request, at location) error {
	selected, err := parseSelectors(r, at)
	if err != nil {
		return err
	}
	var items []object
	k.mu.Lock()
	for _, o := range k.objects {
		if selected(o) {
			items = append(items, o)
		}
	}
	version := len(k.events)
	k.mu.Unlock()
	slices.SortFunc(items, func(a, b object) int { return cmp.Compare(a.GetUID(), b.GetUID()) })
	kind := kindsByResource()[at.resource]
	head := metav1.ObjectMeta{ResourceVersion: strconv.Itoa(version)}
	query := r.URL.Query()
	if !query.Has("watch") {
		k.answer(w, map[string]any{
			"apiVersion": kind.GroupVersion().String(), "kind": kind.Kind + "List", "metadata": head, "items": items,
		})
		return nil
	}
	if !query.Has("sendInitialEvents") {
		return errors.New("this stand-in serves only watches that begin with the list")
	}
	for _, o := range items {
		k.answer(w, watchEvent{watch.Added, o})
	}
	head.Annotations = map[string]string{metav1.InitialEventsAnnotationKey: "true"}
	bookmark := &metav1.PartialObjectMetadata{ObjectMeta: head}
	bookmark.SetGroupVersionKind(kind)
	k.answer(w, watchEvent{watch.Bookmark, bookmark})
	k.sendEvents(w, r, version, selected)
	return nil
}

// sendEvents sends the changes after a resource version until the client leaves. Unlike a real API
// server, it ignores the watch's timeout, which client-go chooses at random, and it does not report
// that an object has left the selection.
func (k *Simulated) sendEvents(w http.ResponseWriter, r *http.Request, version int, selected func(object) bool) {
	for r.Context().Err() == nil {
		k.mu.Lock()
		events := k.events[version:]
		changed := k.changed
		k.mu.Unlock()
		version += len(events)
		for _, e := range events {
			if selected(e.Object) {
				k.answer(w, e)
			}
		}
		select {
		case <-changed:
		case <-r.Context().Done():
		}
	}
}

func parseSelectors(r *http.Request, list location) (selected func(object) bool, _ error) {
	byLabel, labelErr := labels.Parse(r.URL.Query().Get("labelSelector"))
	byField, fieldErr := fields.ParseSelector(r.URL.Query().Get("fieldSelector"))
	return func(o object) bool {
		at := locationOf(o)
		inList := at.resource == list.resource && (list.namespace == "" || at.namespace == list.namespace)
		named := byField.Matches(fields.Set{metav1.ObjectNameField: at.name})
		return inList && named && byLabel.Matches(labels.Set(o.GetLabels()))
	}, errors.Join(labelErr, fieldErr)
}
