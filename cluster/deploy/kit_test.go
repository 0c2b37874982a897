//go:build integration

package deploy

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	chart     = "chart"
	namespace = "keysteward"
)

const (
	patience = 30 * time.Second
	tick     = 10 * time.Millisecond
)

// everything is a file of values that enables all options.
var everything = filepath.Join("testdata", "everything.yaml")

// run returns the output, including standard error.
func run(t *testing.T, stdin []byte, program string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin = bytes.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func template(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return run(t, nil, programs.Path(t, "helm"),
		append([]string{"template", "keysteward", chart, "--namespace", namespace}, args...)...)
}

func rendered(t *testing.T, args ...string) (objects []unstructured.Unstructured, text string) {
	t.Helper()
	text, err := template(t, args...)
	require.NoError(t, err, text)
	return parse(t, text), text
}

func parse(t *testing.T, text string) []unstructured.Unstructured {
	t.Helper()
	var list []unstructured.Unstructured
	for decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096); ; {
		var object map[string]any
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return list
		}
		require.NoError(t, err)
		if len(object) > 0 {
			list = append(list, unstructured.Unstructured{Object: object})
		}
	}
}

// only returns the only object of a kind and fails on unknown fields.
func only[T any](t *testing.T, objects []unstructured.Unstructured, kind string) *T {
	t.Helper()
	found := of[T](t, objects, kind)
	require.Len(t, found, 1, kind)
	return found[0]
}

// of returns all objects of a kind and fails on unknown fields.
func of[T any](t *testing.T, objects []unstructured.Unstructured, kind string) []*T {
	t.Helper()
	var found []*T
	for _, o := range objects {
		if o.GetKind() != kind {
			continue
		}
		typed := new(T)
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(o.Object, typed, true),
			o.GetName())
		found = append(found, typed)
	}
	return found
}

// templates returns pod templates by KIND/NAME of their object.
func templates(t *testing.T, objects []unstructured.Unstructured) map[string]corev1.PodTemplateSpec {
	t.Helper()
	pods := map[string]corev1.PodTemplateSpec{}
	for _, o := range objects {
		path := []string{"spec", "template"}
		if o.GetKind() == "CronJob" {
			path = []string{"spec", "jobTemplate", "spec", "template"}
		}
		template, found, err := unstructured.NestedMap(o.Object, path...)
		require.NoError(t, err)
		if !found {
			continue
		}
		var pod corev1.PodTemplateSpec
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(template, &pod, true))
		pods[o.GetKind()+"/"+o.GetName()] = pod
	}
	return pods
}

func containers(pod corev1.PodSpec) []corev1.Container {
	return append(append([]corev1.Container(nil), pod.InitContainers...), pod.Containers...)
}

// splitNames returns the elements of --flag=a,b.
func splitNames(arg string) []string {
	_, list, _ := strings.Cut(arg, "=")
	return strings.Split(list, ",")
}
