package kubeconfig_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

func jwt(claims string) string {
	return "eyJhbGciOiJSUzI1NiJ9." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
}

func secretWith(fields string) string { return "apiVersion: v1\nkind: Secret\n" + fields + "\n" }

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	text := good().String()
	encoded := b64([]byte(text))
	for want, input := range map[string]string{
		"user.token: contains REDACTED":          withUser("token: REDACTED\n"),
		"client-key-data: contains DATA+OMITTED": withUser("client-key-data: DATA+OMITTED\n"),
		"kubectl config view --raw": withCluster(
			"server: https://a\n    certificate-authority-data: DATA+OMITTED\n"),
		`remove "Bearer "`:                      withUser("token: Bearer " + token + "\n"),
		"still in base64":                       withUser("token: " + b64([]byte(jwt("{}"))) + "\n"),
		"users.user.token: unexpected array":    withUser("token: [" + token + "]\n"),
		`choose one of "elsewhere", "here"`:     strings.Replace(text, "current-context: here", "", 1),
		"a certificate or key in PEM":           string(alice().key),
		"line 2 is indented with a tab":         "users:\n\t- name: a\n",
		"its kind is Pod":                       "apiVersion: v1\nkind: Pod\n",
		"a Secret without a valid kubeconfig":   secretWith("data: {token: " + b64([]byte(token)) + "}"),
		`a Secret with kubeconfigs in "a", "b"`: secretWith("data: {a: " + encoded + ", b: " + encoded + "}"),
	} {
		_, err := kubeconfig.Parse([]byte(input))
		require.ErrorContains(t, err, want)
		requireHides(t, err.Error())
	}
}

func TestWrappedKubeconfigs(t *testing.T) {
	t.Parallel()
	text := good().String()
	want, err := kubeconfig.Parse([]byte(text))
	require.NoError(t, err)
	for name, input := range map[string]string{
		"data": secretWith("data: {ca.crt: " + b64(authority().certificate) +
			", value: " + b64([]byte(text)) + "}"),
		"stringData":   secretWith(fmt.Sprintf("stringData: {config: %q}", text)),
		"indented":     "    " + strings.ReplaceAll(text, "\n", "\n    "),
		"only context": strings.Replace(string(want.Canonical()), "current-context: registered", "", 1),
	} {
		got, err := kubeconfig.Parse([]byte(input))
		require.NoError(t, err, name)
		require.Equal(t, want.Canonical(), got.Canonical(), name)
	}
}

func TestTokenExpiry(t *testing.T) {
	t.Parallel()
	early := time.Unix(1700000000, 0).UTC()
	for user, want := range map[string]time.Time{
		"token: " + jwt(`{"exp":1700000000}`):                   early,
		"token: " + jwt(`{"exp":1.7e9}`):                        early,
		"token: " + jwt(`{"exp":1e30}`):                         {},
		"token: " + jwt(`{"sub":"a"}`):                          {},
		"token: a.b.c":                                          {},
		good().user + "    token: " + jwt(`{"exp":1700000000}`): early,
		good().user + "    token: " + jwt(`{"exp":2700000000}`): notAfter,
	} {
		got, err := kubeconfig.Parse([]byte(withUser(user + "\n")))
		require.NoError(t, err)
		require.Equal(t, want, got.NotAfter(), user)
	}
}
