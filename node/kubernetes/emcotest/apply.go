package emcotest

import (
	"maps"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
)

// job is one call for a context.
type job struct {
	*Rsync

	id, root, key, bundle string // key is that of the cluster
}

func (r *Rsync) handle(id string, install bool) {
	root := "/context/" + id + "/"
	app := strings.Join(readText[map[string][]string](r, root+"app/instruction/order/")["apporder"], "")
	j := job{r, id, root, root + "app/" + app + "/cluster/" + r.cluster + "/", id + "-" + app}
	verb, do, from := "Terminat", j.uninstall, "TerminateFailed"
	if install {
		verb, do, from = "Instantiat", j.install, "Created"
	}
	if now := r.status(root); now != from && !strings.HasPrefix(now, "Instantiat") {
		return
	}
	r.setStatus(root, verb+"ing")
	if j.connect() && do(readText[map[string][]string](r, j.key+"resource/instruction/order/")["resorder"]) {
		r.setStatus(root, verb+"ed")
	} else {
		r.setStatus(root, verb+"eFailed")
	}
}

func (j job) connect() bool {
	if m := read[object](j.Rsync, j.root+"meta/"); m["Level"] != "0" || m["Namespace"] != "default" || read[string](j.Rsync, j.key) != j.cluster {
		return false
	}
	for j.Away.Load() {
		j.write(j.key+"readystatus/", "Retrying")
		if <-time.After(50 * time.Millisecond); j.interrupted(j.id) {
			return false
		}
	}
	j.write(j.key+"readystatus/", "Available")
	return true
}

func (j job) install(names []string) bool {
	for _, name := range names {
		key := j.key + "resource/" + name + "/"
		j.setStatus(key, "Pending")
		o, err := j.apply(readText[object](j.Rsync, key))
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

func (j job) apply(content object) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{Object: content}
	all := map[string]string{label: j.bundle}
	maps.Copy(all, o.GetLabels())
	o.SetLabels(all)
	return resourceOf(j.kube, o).Apply(j.ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: "kubectl"})
}

// approve also tracks the CSR. The real rsync tracks every context.
func (j job) approve(csr *unstructured.Unstructured, approval object) error {
	conditions, _, _ := unstructured.NestedSlice(csr.Object, "status", "conditions")
	csr.Object["status"] = object{"conditions": append(conditions, approval)}
	if _, err := j.kube.Resource(requests).Update(j.ctx, csr, metav1.UpdateOptions{}, "approval"); err != nil {
		return err
	}
	_, err := j.apply(object{
		"apiVersion": "k8splugin.io/v1alpha1", "kind": "ResourceBundleState", "metadata": object{"name": j.bundle, "namespace": "default"},
		"spec": object{"selector": object{"matchLabels": object{label: j.bundle}}},
	})
	j.owned.Go(func() {
		follow(j.ctx, bundles(j.kube), label+"="+j.bundle, func(event watch.EventType, o *unstructured.Unstructured) bool {
			if event == watch.Deleted || read[string](j.Rsync, j.root) == "" {
				return false
			}
			j.write(j.key+"status/", string(encode(o.Object["status"])))
			return true
		})
	})
	return err
}

func (j job) uninstall(names []string) bool {
	for _, name := range names {
		key, result := j.key+"resource/"+name+"/", "Deleted"
		o := &unstructured.Unstructured{Object: readText[object](j.Rsync, key)}
		if j.NoDelete.Load() || resourceOf(j.kube, o).Delete(j.ctx, o.GetName(), metav1.DeleteOptions{}) != nil {
			result = "Failed"
		}
		j.setStatus(key, result)
	}
	_ = bundles(j.kube).Delete(j.ctx, j.bundle, metav1.DeleteOptions{})
	return true
}
