//go:build devnet

package devnet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// syncPeriod is the number of epochs for which a sync committee of the minimal preset serves.
const syncPeriod = 8

// TestExitsSurviveADropAndAKilledLeader exits a member of the next sync committee. The beacon node
// drops the exit, and the leader dies. Prysm's client asks for nothing once its validator has
// exited, so the test asks for the sync committee messages itself.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestExitsSurviveADropAndAKilledLeader(t *testing.T) {
	relays := make([]*beaconRelay, 1)
	s, keys := newPoolWithoutReleases(t, 1, behindRelays(t, relays))
	require.Equal(t, minimal, s.Preset, "a sync committee of mainnet's preset serves for too long")
	s.alarms.May(dutyAlarms...)
	s.alarms.May("keys-idle", "exit-overdue")
	s.add(keys)
	p := s.start("a")
	s.settle(p)
	begin := (s.EpochOf(s.Now())/syncPeriod + 1) * syncPeriod
	end := begin + syncPeriod
	key, index := s.syncMember(keys, begin)

	relays[0].set(withoutPeers)
	s.logf(t, "%s", s.keysteward(t, "keys", "exit", key, "--yes"))
	s.killLeader(t)
	s.awaitStake(t, key, "the dropped exit", 0, func(v Stake) bool { return v.Status == "active_ongoing" })
	require.Regexp(t, `exit +(submitted|overdue)`, s.keysteward(t, "keys", "show", key))
	relays[0].set(healthy)
	s.awaitStake(t, key, "the exit", 6, func(v Stake) bool { return !strings.HasPrefix(v.Status, "active") })

	s.awaitSlot(t, s.FirstSlot(begin)+1)
	if slices.Contains(s.syncCommittee(end), Number(index)) {
		// It was chosen again while it was still active.
		end += syncPeriod
	}
	first := s.Now() + 1
	last := s.FirstSlot(end) - 2 // The messages of a slot go into the next block.
	require.Greater(t, last, first+s.FirstSlot(3), "the duty must outlast the finality of the exit")
	for slot := first; slot <= last; slot++ {
		require.NoError(t, sleep.For(t.Context(), time.Until(s.TimeOf(slot).Add(s.Slot/3))))
		p.sendSyncMessage(key, index, slot)
	}
	s.logf(t, "all %d messages from the exit to epoch %d were signed", last-first+1, end)
	s.await(t, "the retirement", 5, func() bool { return slices.Contains(s.keysIn(t, wire.KeyStateRetired), key) })

	duties, err := s.Duties(t.Context(), end-1)
	require.NoError(t, err)
	counts := countsOf(duties, []uint64{index})
	s.logf(t, "the chain in the last epoch of the duty: %+v", counts)
	require.Greater(t, counts.SyncMessages, counts.MissedSyncMessages)
}

func (s *sharedPool) syncCommittee(epoch uint64) []Number {
	path := fmt.Sprint("/eth/v1/beacon/states/head/sync_committees?epoch=", epoch)
	committee, err := Ask[struct{ Validators []Number }](s.Context(), s.Devnet, path, "")
	require.NoError(s, err)
	return committee.Validators
}

// syncMember returns one of the keys whose validator is in the sync committee of an epoch.
func (s *sharedPool) syncMember(keys []string, epoch uint64) (key string, index uint64) {
	committee := s.syncCommittee(epoch)
	for _, key := range keys {
		stake, err := s.Stake(s.Context(), key)
		require.NoError(s, err)
		if slices.Contains(committee, stake.Index) {
			return key, uint64(stake.Index)
		}
	}
	require.FailNow(s, "no key of the pool is in the sync committee: repeat the test")
	return "", 0
}

// sendSyncMessage has a message signed through the pod's proxy, and publishes it.
func (p *poolPod) sendSyncMessage(key string, index, slot uint64) {
	genesis, err := Ask[map[string]string](p.Context(), p.Devnet, "/eth/v1/beacon/genesis", "")
	require.NoError(p, err)
	fork, err := Ask[json.RawMessage](p.Context(), p.Devnet, "/eth/v1/beacon/states/head/fork", "")
	require.NoError(p, err)
	head, err := Ask[struct{ Root string }](p.Context(), p.Devnet, "/eth/v1/beacon/blocks/head/root", "")
	require.NoError(p, err)
	message := fmt.Sprintf(`"slot":"%d","beacon_block_root":%q`, slot, head.Root)
	answer := p.post("http://"+p.listen+"/api/v1/eth2/sign/"+key, fmt.Sprintf(
		`{"type":"SYNC_COMMITTEE_MESSAGE",`+
			`"fork_info":{"fork":%s,"genesis_validators_root":%q},"sync_committee_message":{%s}}`,
		fork, genesis["genesis_validators_root"], message))
	var signed struct{ Signature string }
	require.NoError(p, json.Unmarshal([]byte(answer), &signed), answer)
	p.post(p.BeaconAPI+"/eth/v1/beacon/pool/sync_committees",
		fmt.Sprintf(`[{%s,"validator_index":"%d","signature":%q}]`, message, index, signed.Signature))
}

// post requires the status 200, and returns the answer.
func (p *poolPod) post(url, body string) string {
	request, err := http.NewRequestWithContext(p.Context(), http.MethodPost, url, strings.NewReader(body))
	require.NoError(p, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", "application/json")
	response, err := http.DefaultClient.Do(request)
	require.NoError(p, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	require.NoError(p, err)
	require.Equal(p, http.StatusOK, response.StatusCode, "%s: %s", url, answer)
	return string(answer)
}
