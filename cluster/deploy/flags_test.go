//go:build integration

package deploy

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/keysteward/keysteward/node/test/programs"
)

var flagInHelp = regexp.MustCompile(`(?m)^\s+(?:-\w, )?--([a-z0-9-]+)`)

// flags returns the flags in the help of a command.
func flags(t *testing.T, command ...string) map[string]bool {
	t.Helper()
	out, err := run(t, nil, programs.Path(t, "keysteward"), append(command, "--help")...)
	require.NoError(t, err, out)
	known := map[string]bool{}
	for _, match := range flagInHelp.FindAllStringSubmatch(out, -1) {
		known[match[1]] = true
	}
	require.NotEmpty(t, known)
	return known
}

// requireFlags checks the arguments and environment variables of our containers.
func requireFlags(t *testing.T, objects []unstructured.Unstructured) {
	t.Helper()
	variables := map[string][]string{} // of ConfigMaps
	for _, c := range of[corev1.ConfigMap](t, objects, "ConfigMap") {
		for key := range c.Data {
			variables[c.Name] = append(variables[c.Name], key)
		}
	}
	for name, pod := range templates(t, objects) {
		for _, c := range containers(pod.Spec) {
			if !strings.HasPrefix(c.Image, "keysteward:") {
				continue
			}
			var command, used []string
			for _, arg := range c.Args {
				if f, ok := strings.CutPrefix(arg, "--"); ok {
					f, _, _ = strings.Cut(f, "=")
					used = append(used, f)
				} else if len(used) == 0 {
					command = append(command, arg)
				}
			}
			env := []string{}
			for _, e := range c.Env {
				env = append(env, e.Name)
			}
			for _, from := range c.EnvFrom {
				env = append(env, variables[from.ConfigMapRef.Name]...)
			}
			for _, variable := range env {
				if f, ok := strings.CutPrefix(variable, "KEYSTEWARD_"); ok {
					used = append(used, strings.ToLower(strings.ReplaceAll(f, "_", "-")))
				}
			}
			known := flags(t, command...)
			for _, f := range used {
				require.True(t, known[f], "%s, container %s: %v has no flag --%s", name, c.Name, command, f)
			}
		}
	}
}

func TestEveryFlagOfTheChartExists(t *testing.T) {
	t.Parallel()
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objects, _ := rendered(t, values...)
			requireFlags(t, objects)
		})
	}
}
