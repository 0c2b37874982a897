package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestObjectsOfEMCOWaitForTheFeatureLevel(t *testing.T) {
	t.Parallel()
	bodies := []proto.Message{&fsmpb.ActOnCloud{Action: stopAction}, &fsmpb.PutObject{Object: testAdminCloud("p", "c")}}
	for _, o := range storedOnly("x") {
		bodies = append(bodies, &fsmpb.PutObject{Object: o}, &fsmpb.DeleteObject{Object: o})
	}
	for _, body := range bodies {
		require.ErrorIs(t, New().View().Accepts(command(1, 1, body)), Refused(FeatureRefused), "%v", body)
	}
}
