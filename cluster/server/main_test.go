package server

import (
	"testing"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

func TestMain(m *testing.M) {
	clienttest.ClearEnvironment(interfaces.Record)
	m.Run()
}
