package sidecars

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/signerproxy"
)

func TestSignerProxyNamesItsPod(t *testing.T) {
	t.Parallel()
	identified := func(token, pod string) *signerProxyFlags {
		f := &signerProxyFlags{namespace: "default", pod: pod, share: signerproxy.ShareConfig{Pool: "lido"}}
		f.TokenFile = filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(f.TokenFile, []byte(token), 0o600))
		require.NoError(t, f.identify(nil))
		return f
	}
	claims := `{"kubernetes.io":{"namespace":"n","node":{"name":"worker-1"},"pod":{"name":"p","uid":"u"}}}`
	f := identified("e30."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".c2ln", "")
	require.Equal(t, "worker-1", f.share.Node)
	require.Empty(t, f.podUID, "the token names the pod")

	uid := identified("access", "a").podUID
	require.NoError(t, client.CheckPodUID(uid))
	require.Equal(t, uid, identified("access", "a").podUID)
	require.NotEqual(t, uid, identified("access", "b").podUID)
}
