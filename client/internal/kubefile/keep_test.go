package kubefile

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const aliceContext = "alice@eu"

func edited(t *testing.T, text []byte, change func(*clientcmdapi.Config)) []byte {
	t.Helper()
	config, err := clientcmd.Load(text)
	require.NoError(t, err)
	change(config)
	text, err = clientcmd.Write(*config)
	require.NoError(t, err)
	return text
}

func editFile(t *testing.T, path string, change func(*clientcmdapi.Config)) {
	t.Helper()
	config := load(t, path)
	change(config)
	require.NoError(t, clientcmd.WriteToFile(*config, path))
}

func mergeFile(t *testing.T, path string, text []byte, o Options) Merged {
	t.Helper()
	merged, err := Merge(t.Context(), []string{path}, text, o)
	require.NoError(t, err)
	return merged
}

func withPlugin(t *testing.T, args string, env map[string]string) []byte {
	t.Helper()
	plugin := &Plugin{Command: "keysteward", Env: env, Args: func(string) []string { return strings.Fields(args) }}
	text, err := Check(fresh(t, "a", "eu"), plugin)
	require.NoError(t, err)
	return text
}

func TestMergeKeepsHerSettings(t *testing.T) {
	t.Parallel()
	for _, fromOlderVersion := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "config")
		mergeFile(t, path, fresh(t, "a", "eu"), web)
		editFile(t, path, func(c *clientcmdapi.Config) {
			c.Contexts[aliceContext].Namespace = "other"
			c.Contexts[aliceContext].Extensions["theirs"] = asExtension(map[string]int{"a": 1})
			c.Clusters[aliceContext].ProxyURL = "socks5://127.0.0.1:1080"
			c.Clusters[aliceContext].TLSServerName = "kubernetes"
			c.Clusters[aliceContext].DisableCompression = true
			c.AuthInfos[aliceContext].Impersonate = "bob"
			if fromOlderVersion {
				delete(c.Contexts[aliceContext].Extensions, receivedExtension)
				delete(c.Clusters[aliceContext].Extensions, receivedExtension)
			}
		})
		require.Equal(t, map[string]string{aliceContext: "web"},
			mergeFile(t, path, fresh(t, "b", "eu"), web).OtherNamespaces)
		require.Empty(t, mergeFile(t, path, fresh(t, "b", "eu"), web).Files)
		c := load(t, path)
		require.Equal(t, "other", c.Contexts[aliceContext].Namespace)
		require.Contains(t, c.Contexts[aliceContext].Extensions, "theirs")
		require.Equal(t, "socks5://127.0.0.1:1080", c.Clusters[aliceContext].ProxyURL)
		require.Equal(t, "kubernetes", c.Clusters[aliceContext].TLSServerName)
		require.True(t, c.Clusters[aliceContext].DisableCompression)
		require.Equal(t, "bob", c.AuthInfos[aliceContext].Impersonate)
		require.Equal(t, "keyb", string(c.AuthInfos[aliceContext].ClientKeyData))

		mergeFile(t, path, fresh(t, "b", "eu"), Options{Origin: Origin{ClusterID: "another"}, Force: true})
		require.Empty(t, load(t, path).Clusters[aliceContext].ProxyURL, "the setting was for another cloud")
	}
}

func TestMergeUpdatesWhatTheServerHasSent(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "config")
	first := edited(t, fresh(t, "a", "eu"), func(c *clientcmdapi.Config) {
		c.Contexts[aliceContext].Namespace = "former"
		c.Clusters["eu"] = &clientcmdapi.Cluster{
			Server:                   "https://former",
			TLSServerName:            "former",
			CertificateAuthorityData: []byte("ca"),
		}
	})
	mergeFile(t, path, first, web)
	require.Empty(t, mergeFile(t, path, withPlugin(t, "credential", nil), web).OtherNamespaces)
	c := load(t, path)
	require.Equal(t, "web", c.Contexts[aliceContext].Namespace)
	require.Equal(t, "https://eu", c.Clusters[aliceContext].Server)
	require.Empty(t, c.Clusters[aliceContext].TLSServerName)
	require.Empty(t, c.Clusters[aliceContext].CertificateAuthorityData)
	require.Empty(t, c.AuthInfos[aliceContext].ClientKeyData)

	editFile(t, path, func(c *clientcmdapi.Config) { c.Clusters[aliceContext].InsecureSkipTLSVerify = true })
	mergeFile(t, path, first, web)
	require.False(t, load(t, path).Clusters[aliceContext].InsecureSkipTLSVerify)
	require.Nil(t, load(t, path).AuthInfos[aliceContext].Exec)
}

func TestMergeKeepsHerSettingsOfThePlugin(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "config")
	mergeFile(t, path,
		withPlugin(t, "credential --ref eu --server old", map[string]string{"KEYSTEWARD_USER_TOKEN": "secret"}), web)
	proxy := clientcmdapi.ExecEnvVar{Name: "HTTPS_PROXY", Value: "http://127.0.0.1:3128"}
	editFile(t, path, func(c *clientcmdapi.Config) {
		plugin := c.AuthInfos[aliceContext].Exec
		plugin.Command = "nice"
		plugin.Args = strings.Fields("/opt/keysteward credential --ref eu --sso-port 8250 --server old --no-browser")
		plugin.Env = append(plugin.Env, proxy)
		// Versions before 0.9.0 did not write this extension.
		delete(c.AuthInfos[aliceContext].Extensions, receivedExtension)
	})
	for range 2 {
		mergeFile(t, path, withPlugin(t, "credential --ref eu --server new --user=alice --sso-context me", nil), web)
		plugin := load(t, path).AuthInfos[aliceContext].Exec
		require.Equal(t,
			"nice /opt/keysteward credential --ref "+
				"eu --server new --user=alice --sso-context me --sso-port 8250 --no-browser",
			plugin.Command+" "+strings.Join(plugin.Args, " "))
		require.Equal(t, []clientcmdapi.ExecEnvVar{proxy}, plugin.Env)
	}
}
