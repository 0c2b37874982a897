package emcotest

import (
	"maps"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/apimachinery/pkg/watch"
)

const fieldManager = "rsync"

// job is one call of InstallApp or UninstallApp for an AppContext, which is the set of keys in etcd
// that describes one deployment to EMCO's rsync.
type job struct {
	*Rsync

	id, root, key, bundle string // key is the prefix of the cluster's keys in etcd.
}

func (r *Rsync) handle(id string, install bool) {
	root := "/context/" + id + "/"
	app := strings.Join(readText[map[string][]string](r, root+"app/instruction/order/")["apporder"], "")
	j := job{r, id, root, root + "app/" + app + "/cluster/" + r.cluster + "/", id + "-" + app}
	verb := "Terminat"
	do := j.uninstall
	from := "TerminateFailed"
	if install {
		verb = "Instantiat"
		do = j.install
		from = "Created"
	}
	if current := r.status(root); current != from && !strings.HasPrefix(current, "Instantiat") {
		return
	}
	r.setStatus(root, verb+"ing")
	order := readText[map[string][]string](r, j.key+"resource/instruction/order/")
	hooks := readText[map[string]map[string][]string](r, j.key+"resource/instruction/dependency/")
	if j.connect() && do(hooks["resdependency"]["crd-install"], order["resorder"]) {
		r.setStatus(root, verb+"ed")
	} else {
		r.setStatus(root, verb+"eFailed")
	}
}

func (j job) connect() bool {
	if m := read[object](j.Rsync, j.root+"meta/"); m["Level"] != "0" || m["Namespace"] != "default" ||
		read[string](j.Rsync, j.key) != j.cluster {
		return false
	}
	for j.Away.Load() {
		j.write(j.key+"readystatus/", "Retrying")
		<-time.After(50 * time.Millisecond)
		if j.interrupted(j.id) {
			return false
		}
	}
	j.write(j.key+"readystatus/", "Available")
	return true
}

func (j job) install(createOnly, names []string) bool {
	for i, name := range slices.Concat(createOnly, names) {
		key := j.key + "resource/" + name + "/"
		send := j.create
		if i >= len(createOnly) {
			j.setStatus(key, "Pending")
			send = j.apply
		}
		o, err := send(j.withLabels(readText[object](j.Rsync, key)))
		if approval := readText[object](j.Rsync, key+"subresource/approval/"); err == nil && approval != nil {
			err = j.approve(o, approval)
		}
		if err != nil {
			j.setStatus(key, "Failed")
			return false
		}
		j.setStatus(key, "Applied")
	}
	return true
}

func (j job) withLabels(content object) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: content}
	all := map[string]string{deploymentLabel: j.bundle}
	maps.Copy(all, o.GetLabels())
	o.SetLabels(all)
	return o
}

func (j job) create(o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	return resourceOf(j.kube, o).Create(j.ctx, o, metav1.CreateOptions{FieldManager: fieldManager})
}

// apply does a client-side apply, like kubectl apply. The real rsync sends a strategic merge patch,
// which has the same effect on objects without merge keys.
func (j job) apply(o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	annotations := map[string]string{core.LastAppliedConfigAnnotation: string(encode(o.Object))}
	maps.Copy(annotations, o.GetAnnotations())
	o.SetAnnotations(annotations)
	live, err := resourceOf(j.kube, o).Get(j.ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return j.create(o)
	}
	if err != nil {
		return nil, err
	}
	last := []byte(live.GetAnnotations()[core.LastAppliedConfigAnnotation])
	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(last, encode(o.Object), encode(live.Object))
	if err == nil {
		patched, err := resourceOf(j.kube, o).Patch(j.ctx, o.GetName(), types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: fieldManager})
		if err == nil {
			return patched, nil
		}
	}
	return live, nil // The real rsync also drops the errors of a patch.
}

// approve approves a CSR, and copies its status to etcd through a ResourceBundleState. The real
// rsync does this for the objects of every AppContext, but this fake does it only for CSRs.
func (j job) approve(csr *unstructured.Unstructured, approval object) error {
	conditions, _, _ := unstructured.NestedSlice(csr.Object, "status", "conditions")
	csr.Object["status"] = object{"conditions": append(conditions, approval)}
	if _, err := j.kube.Resource(csrResource).Update(j.ctx, csr, metav1.UpdateOptions{}, "approval"); err != nil {
		return err
	}
	_, err := j.apply(j.withLabels(object{
		"apiVersion": "k8splugin.io/v1alpha1",
		"kind":       "ResourceBundleState",
		"metadata":   object{"name": j.bundle, "namespace": "default"},
		"spec":       object{"selector": object{"matchLabels": object{deploymentLabel: j.bundle}}},
	}))
	j.goroutines.Go(func() {
		watchObjects(j.ctx, bundles(j.kube), deploymentLabel+"="+j.bundle,
			func(event watch.EventType, o *unstructured.Unstructured) bool {
				if event == watch.Deleted || read[string](j.Rsync, j.root) == "" {
					return false
				}
				j.write(j.key+"status/", string(encode(o.Object["status"])))
				return true
			})
	})
	return err
}

func (j job) uninstall(createOnly, names []string) bool {
	for _, name := range slices.Concat(names, createOnly) {
		key := j.key + "resource/" + name + "/"
		result := "Deleted"
		o := &unstructured.Unstructured{Object: readText[object](j.Rsync, key)}
		if j.NoDelete.Load() || resourceOf(j.kube, o).Delete(j.ctx, o.GetName(), metav1.DeleteOptions{}) != nil {
			result = "Failed"
		}
		j.setStatus(key, result)
	}
	_ = bundles(j.kube).Delete(j.ctx, j.bundle, metav1.DeleteOptions{})
	return true
}
