package signerproxy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func openKeymanager(t *testing.T, url, caFile string) *httpKeymanager {
	t.Helper()
	k, err := newKeymanager(ShareConfig{
		KeymanagerURL:       url,
		KeymanagerTokenFile: tokenFile(t, "secret"),
		KeymanagerCAFile:    caFile,
	})
	require.NoError(t, err)
	t.Cleanup(k.transport.CloseIdleConnections)
	return k
}

func TestKeymanagerTokenFiles(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"secret", "0123abcd\nsecret", "0123abcd\n\n secret "} {
		for form, saved := range texttest.Forms(t, text) {
			token, err := ReadKeymanagerToken(texttest.File(t, saved))
			require.NoError(t, err, form)
			require.Equal(t, "secret", string(token), form)
		}
	}
	for text, want := range map[string]string{
		" \n":           "is empty",
		"a\nb\nsecret":  "has 3 lines",
		"Bearer secret": "character 7 of the token",
	} {
		_, err := ReadKeymanagerToken(texttest.File(t, text))
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, client.ErrToken, "the CLI would add advice about --token-file")
	}
}

func TestKeymanagerErrorIsShown(t *testing.T) {
	t.Parallel()
	for want, answer := range map[string]http.HandlerFunc{
		`403: host not allowed .*--keymanager-token-file`: status(http.StatusForbidden,
			`{"message":"host not allowed"}`),
		`401: wrong: Bearer \[redacted\] `: status(http.StatusUnauthorized, "wrong:\nBearer secret\n"),
		`401: Unauthorized `:               status(http.StatusUnauthorized, ""),
	} {
		_, err := openKeymanager(t, start(t, answer).URL, "").list(t.Context())
		require.Regexp(t, want, err)
	}
}

func TestKeymanagerSettingRoutes(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 3)
	k := openKeymanager(t, start(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- r.Method + " " + r.URL.Path + " " + string(body)
		_, _ = io.WriteString(w,
			`{"data":{"pubkey":"0xa","ethaddress":"ethaddress","gas_limit":"gas_limit","graffiti":"graffiti"}}`)
	}).URL, "")
	for s, names := range map[setting][2]string{
		feeRecipient: {"feerecipient", "ethaddress"},
		gasLimit:     {"gas_limit", "gas_limit"},
		graffiti:     {"graffiti", "graffiti"},
	} {
		value, err := k.getSetting(t.Context(), "0xa", s)
		require.NoError(t, err)
		require.Equal(t, names[1], value)
		require.NoError(t, k.setSetting(t.Context(), "0xa", s, "1"))
		require.NoError(t, k.deleteSetting(t.Context(), "0xa", s))
		path := " /eth/v1/validator/0xa/" + names[0] + " "
		want := []string{"GET" + path, "POST" + path + `{"` + names[1] + `":"1"}`, "DELETE" + path}
		require.Equal(t, want, []string{<-requests, <-requests, <-requests})
	}
}

// issueCertificate signs a template with the parent's key, or with its own if the parent is nil.
func issueCertificate(t *testing.T, template x509.Certificate, parent *tls.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	if parent == nil {
		parent = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, parent.Leaf, key.Public(), parent.PrivateKey)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &tls.Certificate{Certificate: append([][]byte{der}, parent.Certificate...), PrivateKey: key, Leaf: leaf}
}

func TestKeymanagerCertificates(t *testing.T) {
	t.Parallel()
	tomorrow := time.Now().Add(24 * time.Hour)
	authority := func(name string, parent *tls.Certificate) *tls.Certificate {
		return issueCertificate(t, x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: tomorrow, IsCA: true, BasicConstraintsValid: true,
		}, parent)
	}
	serve := func(certificate *tls.Certificate) string {
		server := httptest.NewUnstartedServer(status(http.StatusOK, `{"data":[]}`))
		server.TLS = &tls.Config{Certificates: []tls.Certificate{*certificate}}
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelWarn)
		server.StartTLS()
		t.Cleanup(server.Close)
		return server.URL
	}
	inPEM := func(c *tls.Certificate) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}))
	}
	list := func(url, trusted string) error {
		_, err := openKeymanager(t, url, texttest.File(t, trusted)).list(t.Context())
		return err
	}
	root := authority("root", nil)
	loopback := []net.IP{net.IPv4(127, 0, 0, 1)}
	issued := serve(issueCertificate(t, x509.Certificate{NotAfter: tomorrow, IPAddresses: loopback},
		authority("intermediate", root)))
	require.NoError(t, list(issued, inPEM(root)))
	require.Regexp(t, "unknown authority.*--keymanager-ca-file", list(issued, inPEM(authority("other", nil))))
	otherHost := issueCertificate(t,
		x509.Certificate{NotAfter: tomorrow, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 2)}}, root)
	require.ErrorContains(t, list(serve(otherHost), inPEM(root)), "not 127.0.0.1")
	expired := issueCertificate(t, x509.Certificate{NotAfter: time.Now().Add(-time.Hour), IPAddresses: loopback}, root)
	require.ErrorContains(t, list(serve(expired), inPEM(root)), "expired")

	own := issueCertificate(t,
		x509.Certificate{Subject: pkix.Name{CommonName: "teku"}, NotAfter: time.Now().Add(-time.Hour)}, nil)
	teku := serve(own)
	require.NoError(t, list(teku, string(own.Leaf.Raw)), "DER")
	for form, saved := range texttest.Forms(t, "Bag Attributes\n"+inPEM(root)+inPEM(own)) {
		require.NoError(t, list(teku, saved), form)
	}
	_, err := openKeymanager(t, teku, "").list(t.Context())
	require.ErrorContains(t, err, "--keymanager-ca-file")

	file := texttest.File(t, inPEM(root))
	k := openKeymanager(t, teku, file)
	_, err = k.list(t.Context())
	require.ErrorContains(t, err, "is not trusted")
	require.NoError(t, os.WriteFile(file, []byte(inPEM(own)), 0o600))
	_, err = k.list(t.Context())
	require.NoError(t, err, "the file is read again")

	for _, content := range []string{"", "text", "\x30\x82\x0a\xff\x02\x01\x03"} {
		_, err = newKeymanager(ShareConfig{KeymanagerURL: teku, KeymanagerCAFile: texttest.File(t, content)})
		require.ErrorContains(t, err, "has no certificate")
	}
}
