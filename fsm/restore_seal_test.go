package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRestoreRefusesCiphertextsOfTheOldKeyring(t *testing.T) {
	t.Parallel()
	// A request may encrypt before a restore and propose after it, in a session of the same
	// number. Ciphertexts under the old keyring are refused.
	t.Run("keys and keyrings", func(t *testing.T) {
		t.Parallel()
		r := restored(t, func(r *replica) {
			r.describe("p", "up", "r")
			r.act(instantiate, "p", "up")
			r.ok(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey(900), Sealed: ciphertextUnder(1, "x")}}})
		}, nil)
		r.settled(5)
		r.confirmRestored(0)
		generation := r.View().Cloud("p", "up").GetGeneration()
		revision := r.View().Meta().GetSeal().GetRevision()
		for name, c := range map[string]struct {
			code Code
			body proto.Message
		}{
			"a key": {
				StaleSeal,
				&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey(901), Sealed: ciphertextUnder(1, "y")}}},
			},
			"a kubeconfig": {StaleSeal, &fsmpb.PutObject{Object: testCluster("cp", "another")}},
			"a cloud's key": {StaleSeal, &fsmpb.InstallCloudKey{
				Project: "p", Cloud: "up", Generation: generation, Key: testCloudKey(generation),
			}},
			"sealed again": {StaleSeal, &fsmpb.Reseal{Records: []*fsmpb.Resealed{{
				Pubkey: pubkey(900), OldSha256: sumOf(ciphertextUnder(1, "x")), Sealed: ciphertextUnder(1, "z"),
			}}}},
			"a keyring": {StaleKeyring, &fsmpb.UpdateKeyring{
				Sealed:         []byte("lost"),
				Revision:       revision,
				Change:         fsmpb.UpdateKeyring_CHANGE_ROTATE,
				CurrentVersion: 2,
				OldestVersion:  1,
			}},
			"the first keyring": {StaleKeyring, &fsmpb.InstallKeyring{Sealed: []byte("lost")}},
		} {
			before := digestWithoutAudit(r.View())
			sealed := command(r.term, 1, c.body)
			require.Zero(t, sealed.GetKeyringRestore(), "of the time before the restore")
			require.ErrorIs(t, r.apply(sealed)[0].Err(), Refused(c.code), name)
			require.Equal(t, before, digestWithoutAudit(r.View()), name)
		}
	})

	t.Run("the seed", func(t *testing.T) {
		t.Parallel()
		r := &replica{StateMachine: New(), t: t, term: 1}
		r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
		r.ok(&fsmpb.RaiseFeatureLevel{Level: RestoreLevel})
		r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
		require.Equal(t, Restored(1), r.restoreBackup("a", snapshot(t, r.View()), 1000).Value)
		r.ok(&fsmpb.BeginSession{NodeId: "n1"})
		seed := &fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "sealed"), Fingerprint: "f"}
		require.ErrorIs(t, r.apply(command(r.term, 1, seed))[0].Err(), Refused(StaleSeal))
		r.ok(seed)
	})
}
