package link

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/pki/pkitest"
)

func TestTwinIsAnotherProcessWithTheSameID(t *testing.T) {
	t.Parallel()
	const id = "n1-0a0a0a0a"
	ca := pkitest.NewAuthority(t, "Raft CA")
	original, _ := secured(t, ca)
	original.AnswerTwins(id)
	older, _ := secured(t, ca)
	foreign, _ := secured(t, pkitest.NewAuthority(t, "another CA"))
	foreign.AnswerTwins(id)
	rejected, err := ListenTLS(t.Context(), "127.0.0.1:0", "",
		Security{Certificates: certified(t, ca, []string{"new.example"})})
	require.NoError(t, err)
	defer rejected.Close()

	require.True(t, rejected.FindsTwin(t.Context(), original.Advertised(), id))
	require.False(t, original.FindsTwin(t.Context(), original.Advertised(), id), "the same process")
	require.False(t, rejected.FindsTwin(t.Context(), original.Advertised(), "n1-0b0b0b0b"), "only the same name")
	require.False(t, rejected.FindsTwin(t.Context(), older.Advertised(), id), "no answer")
	require.False(t, rejected.FindsTwin(t.Context(), foreign.Advertised(), id), "no member's certificate")
}
