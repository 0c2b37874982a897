package server

import (
	"net/http"
	"slices"
	"testing"
)

func TestClocksAreComparedWithoutTheSigner(t *testing.T) {
	t.Parallel()
	servers := testServers(t, "a", "b", "c")
	for _, s := range servers {
		i := slices.Index(s.flags, "--signer-addr")
		s.flags = slices.Delete(s.flags, i, i+2)
		s.start()
	}
	s := servers[0]
	s.await(http.MethodGet, "http://"+s.api+"/readyz", "", "agrees with the cluster")
	s.await(http.MethodGet, "http://"+s.api+"/metrics", "", "keysteward_clock_offset_seconds")
}
