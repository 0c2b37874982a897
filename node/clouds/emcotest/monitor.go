// Package emcotest has fakes of two services of EMCO, a multi-cluster orchestrator. Its rsync
// (unrelated to the Unix tool) applies objects to Kubernetes clusters, and its monitor reports
// their status. The fakes work on a real etcd and a real API server, and share no code with EMCO or
// with the clients under test.
package emcotest

import (
	"context"
	_ "embed"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	certificates "k8s.io/api/certificates/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

const deploymentLabel = "emco/deployment-id"

var (
	//go:embed crd.yaml
	crd []byte

	csrResource = certificates.SchemeGroupVersion.WithResource("certificatesigningrequests")
)

func bundles(kube dynamic.Interface) dynamic.ResourceInterface {
	return kube.Resource(schema.GroupVersionResource{
		Group: "k8splugin.io", Version: "v1alpha1", Resource: "resourcebundlestates",
	}).Namespace("default")
}

// Monitor copies labeled CSRs into the status of their ResourceBundleState.
type Monitor struct {
	kube dynamic.Interface

	mu    sync.Mutex
	edits map[string]Edit
}

// Edit lets a test falsify the monitor's report. It receives the real CSR and returns the entries
// to report instead.
type Edit func(*certificates.CertificateSigningRequest) []*certificates.CertificateSigningRequest

// StartMonitor installs the CRD, and runs a monitor until the test ends.
func StartMonitor(t testing.TB, admin *rest.Config) *Monitor {
	t.Helper()
	ctx := t.Context()
	m := &Monitor{kube: dynamic.NewForConfigOrDie(admin), edits: make(map[string]Edit)}
	var definition unstructured.Unstructured
	require.NoError(t, yaml.Unmarshal(crd, &definition))
	_, err := resourceOf(m.kube, &definition).Create(ctx, &definition, metav1.CreateOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := bundles(m.kube).List(ctx, metav1.ListOptions{})
		return err == nil
	}, time.Minute, 20*time.Millisecond)
	var goroutines sync.WaitGroup
	t.Cleanup(goroutines.Wait)
	for _, resource := range []dynamic.ResourceInterface{bundles(m.kube), m.kube.Resource(csrResource)} {
		goroutines.Go(func() {
			watchObjects(ctx, resource, deploymentLabel,
				func(event watch.EventType, o *unstructured.Unstructured) bool {
					if event == watch.Added || o.GetNamespace() == "" {
						m.Report(ctx, o.GetLabels()[deploymentLabel])
					}
					return true
				})
		})
	}
	return m
}

// watchObjects watches objects while do returns true.
func watchObjects(
	ctx context.Context,
	resource dynamic.ResourceInterface,
	selector string,
	do func(watch.EventType, *unstructured.Unstructured) bool,
) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for ctx.Err() == nil {
		w, err := resource.Watch(ctx, metav1.ListOptions{LabelSelector: selector, ResourceVersion: "0"})
		if err != nil {
			continue
		}
		for event := range w.ResultChan() {
			if o, ok := event.Object.(*unstructured.Unstructured); ok && !do(event.Type, o) {
				cancel()
			}
		}
	}
}

// SetEdit changes what is reported about the CSRs of a Keysteward cluster. A nil edit restores the
// normal reports.
func (m *Monitor) SetEdit(clusterID string, edit Edit) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.edits[clusterID] = edit
}

// Report copies a CSR into the status of the named ResourceBundleState. It does nothing if either
// of them does not exist.
func (m *Monitor) Report(ctx context.Context, name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list, err := m.kube.Resource(csrResource).List(ctx, metav1.ListOptions{LabelSelector: deploymentLabel + "=" + name})
	if err != nil || len(list.Items) == 0 {
		return
	}
	csr := &certificates.CertificateSigningRequest{}
	if runtime.DefaultUnstructuredConverter.FromUnstructured(list.Items[0].Object, csr) != nil {
		return
	}
	entries := []*certificates.CertificateSigningRequest{csr}
	if edit := m.edits[csr.Labels["keysteward.io/cluster-id"]]; edit != nil {
		entries = edit(csr)
	}
	patch := encode(object{"status": object{"ready": false, "resourceCount": 0, "csrStatuses": entries}})
	_, _ = bundles(m.kube).Patch(ctx, name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldValidation: "Ignore"}, "status")
}

type object = map[string]any

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

func resourceOf(kube dynamic.Interface, o *unstructured.Unstructured) dynamic.ResourceInterface {
	plural, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	return kube.Resource(plural).Namespace(o.GetNamespace())
}
