package servertest

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestFollowersBackupIsRecordedOnce(t *testing.T) {
	t.Parallel()
	type port func(leader *harness, w http.ResponseWriter, r *http.Request)
	works := func(leader *harness, w http.ResponseWriter, r *http.Request) { leader.server.ServeRecord(w, r) }
	for name, c := range map[string]struct {
		leader string
		first  port
	}{
		"healthy leader": {"node-b", works},
		"no leader":      {"", works},
		"leader hangs":   {"node-b", func(_ *harness, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }},
		"older leader":   {"node-b", func(_ *harness, w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) }},
		"answer is lost": {"node-b", func(leader *harness, _ http.ResponseWriter, r *http.Request) {
			works(leader, httptest.NewRecorder(), r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				leader := newHarness(t)
				leader.node.RaiseFeatureLevel()
				follower, sealer := newEncryptingHarness(t)
				var asked atomic.Bool
				follower.change(func(cfg *api.Config) {
					cfg.HTTP.Members = inProcess(func(w http.ResponseWriter, r *http.Request) {
						if asked.Swap(true) {
							works(leader, w, r)
						} else {
							c.first(leader, w, r)
						}
					})
				})
				follower.node.becomeFollower(c.leader, "https://b.example:7400")

				began := time.Now()
				m, _ := follower.verifiedBackup(sealer, "/v1/snapshot?consistency=stale")
				require.Equal(t, began, time.Now(), "the download does not wait")
				synctest.Wait()
				follower.node.becomeFollower("node-b", "https://b.example:7400")
				<-time.After(time.Minute)

				leader.requireOnRecord("backup.make", m.FileID)
				records := leader.audit("?action=backup.make").Records
				require.Len(t, records, 1)
				require.Contains(t, records[0].Detail, "from member node-a")
				require.Equal(t, idOfToken(follower.tokens[access.RoleAdmin]), leader.lastCaller().GetCredential())
			})
		})
	}
}

func TestFollowerLogsAnUnwrittenRecord(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h, sealer := newEncryptingHarness(t)
		h.node.becomeFollower("", "")
		m, _ := h.verifiedBackup(sealer, "/v1/snapshot?consistency=stale")
		h.server.Stop()
		synctest.Wait()
		require.Regexp(t, `"audit record not written" caller=the-admin .* object=`+m.FileID, h.log.String())
	})
}
