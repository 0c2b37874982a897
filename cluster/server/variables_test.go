package server

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

// logOfFailedStart returns the log of a server that lacks its required flags. It replaces os.Stderr meanwhile.
func logOfFailedStart(t *testing.T) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	defer func() { os.Stderr = stderr }()
	code, text := runServer(t, []string{"server"})
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, text, "--data-dir is required")
	log, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	return string(log)
}

func TestUnknownVariablesAreNamedWithoutTheirValues(t *testing.T) {
	nearest := map[string]string{
		"KEYSTEWARD_MAX_DEPOSIT_PER_DAY": "KEYSTEWARD_MAX_DEPOSITS_PER_DAY",
		"KEYSTEWARD_MAX_EXITS":           "KEYSTEWARD_MAX_EXITS_PER_DAY",
		"KEYSTEWARD_MAX_KEYS":            "KEYSTEWARD_MAX_KEYS_PER_POD",
		"KEYSTEWARD_AUDIT_LOG":           "KEYSTEWARD_AUDIT_FILE",
		"KEYSTEWARD_SIGNER_PORT":         "KEYSTEWARD_SIGNER_ADDR",
		"keysteward_data-dir":            "KEYSTEWARD_DATA_DIR",
	}
	for name := range nearest {
		t.Setenv(name, "geheim")
	}
	t.Setenv("KEYSTEWARD_SEAL: geheim", "")
	nearest["KEYSTEWARD_SEAL"] = "KEYSTEWARD_SEAL"
	log := logOfFailedStart(t)
	for name, want := range nearest {
		require.Contains(t, log, "variable="+name+" nearest="+want+"\n")
	}
	require.NotContains(t, log, "geheim")
}

func TestVariablesOfKubernetesAndOfAllCommandsAreKnown(t *testing.T) { //nolint:paralleltest // it sets variables
	for _, service := range []string{"KEYSTEWARD_", "KEYSTEWARD_LEADER_"} {
		for _, name := range strings.Fields("SERVICE_HOST SERVICE_PORT SERVICE_PORT_API PORT PORT_8200_TCP PORT_8200_TCP_ADDR") {
			t.Setenv(service+name, "tcp://127.0.0.1:8200")
		}
	}
	variable := regexp.MustCompile(`KEYSTEWARD_[A-Z0-9_]+`)
	texts := documentation(t)
	delete(texts, "CHANGELOG.md") // It may quote a mistake.
	maps.Copy(texts, messages(t))
	for _, text := range texts {
		for _, name := range variable.FindAllString(text, -1) {
			t.Setenv(name, "")
		}
	}
	require.Empty(t, logOfFailedStart(t))
}
