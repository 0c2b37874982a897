package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestEMCOObjectsNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	bodies := []proto.Message{&fsmpb.ActOnCloud{Action: stopAction}, &fsmpb.PutObject{Object: testAdminCloud("p", "c")}}
	for _, o := range storedOnly("x") {
		bodies = append(bodies, &fsmpb.PutObject{Object: o}, &fsmpb.DeleteObject{Object: o})
	}
	for _, body := range bodies {
		require.ErrorIs(t, New().View().Accepts(command(1, 1, body)), Refused(FeatureRefused), "%v", body)
	}
}

func TestCloudDefaultsNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: PoolLevel - 1})
	r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
	r.describe("p", "c", "r")
	change := &fsmpb.PutObject{Object: testCloud("p", "c"), Replace: true}
	change.GetObject().GetCloud().DefaultLimits = map[string]string{"cpu": "1"}
	require.ErrorIs(t, r.View().Accepts(command(1, 1, change)), Refused(FeatureRefused))
	r.refused(FeatureRefused, change)
	r.act(instantiate, "p", "c")
	r.act(terminate, "p", "c")
	r.removeWithRemark("r")
	require.Empty(t, r.View().Certificate("p", "c", "r").GetRemarks(), "nodes of the version before ignore them")

	r.ok(&fsmpb.RaiseFeatureLevel{Level: PoolLevel})
	r.ok(change)
	require.Equal(t, "1", PlannedSettings(r.act(instantiate, "p", "c")).GetDefaultLimits()["cpu"])
}

func (r *replica) removeWithRemark(reference string) {
	o := r.seen(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", reference)
	o.Remarks = []string{"kept"}
	r.ok(&fsmpb.ObserveCertificates{Observations: []*fsmpb.CertificateObservation{o}})
}

func TestCloudKeepsRemovalRemarkUntilTheNextAction(t *testing.T) {
	t.Parallel()
	for _, next := range []fsmpb.ActOnCloud_Action{update, rotateKey, terminate} {
		t.Run(next.String(), func(t *testing.T) {
			t.Parallel()
			r := inTwoClusters(t)
			r.ok(&fsmpb.DeleteObject{Object: testReference("p", "c", "s")})
			r.act(update, "p", "c")
			r.removeWithRemark("s")
			require.Equal(t, []string{"kept"}, r.View().Certificate("p", "c", "s").GetRemarks())
			r.ok(&fsmpb.DeleteObject{Object: testCluster("cp", "lost")})
			r.act(next, "p", "c")
			require.Nil(t, r.View().Certificate("p", "c", "s"), next)
		})
	}
}
