package monitor

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func TestFindTakesOnlyOurOwnEntry(t *testing.T) {
	t.Parallel()
	ours := certificate.Wanted{Name: "ours", Request: []byte("our request")}
	status := Status{Requests: []json.RawMessage{[]byte(`{"spec": 1}`)}}
	add := func(w certificate.Wanted, issued string) {
		csr := certificate.Object(w)
		csr.Status.Certificate = []byte(issued)
		text, err := json.Marshal(csr)
		require.NoError(t, err)
		status.Requests = append(status.Requests, text)
	}
	add(certificate.Wanted{Name: "earlier-round", Request: ours.Request}, "an earlier certificate")
	add(certificate.Wanted{Name: ours.Name, Request: []byte("another")}, "a foreign certificate")
	require.Nil(t, status.Find(ours))

	for _, issued := range []string{"", "ours", "ours", ""} {
		add(ours, issued)
	}
	require.Equal(t, "ours", string(status.Find(ours).Status.Certificate))
}
