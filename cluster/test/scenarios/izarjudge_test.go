//go:build integration

package scenarios

import (
	"encoding/binary"
	"path/filepath"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// loggedRequest is a log of EIP-8483's contract, read without the server's code.
type loggedRequest struct {
	sender common.Address
	pubkey validator.PublicKey
	// data has a key and its VRF root, or 32 zeros and a target.
	data      [80]byte
	threshold uint16
}

func parseLoggedRequest(log *types.Log) loggedRequest {
	record := log.Data
	return loggedRequest{
		sender: common.Address(record[:20]), pubkey: validator.PublicKey(record[20:68]),
		data: [80]byte(record[68:148]), threshold: binary.BigEndian.Uint16(record[148:]),
	}
}

// requireExactlyThePlans compares logs with the plans, and with the owners and pools that the test
// has given the validators.
func (d *izarTest) requireExactlyThePlans(logs []types.Log) {
	t := d.t
	planned := make(map[validator.PublicKey]pqfile.Entry)
	for _, pool := range izarPools {
		plan, err := pqfile.ReadPlan(d.planFile(pool))
		require.NoError(t, err)
		for _, entry := range plan.Entries {
			planned[entry.Pubkey] = entry
		}
	}
	require.Len(t, planned, len(d.stakes))
	sent := make(map[validator.PublicKey]loggedRequest)
	ether := make(map[validator.PublicKey]int)
	for i := range logs {
		r := parseLoggedRequest(&logs[i])
		entry, isPlanned := planned[r.pubkey]
		_, isRepeat := sent[r.pubkey]
		require.True(t, isPlanned, "log %d is for the unknown validator %s", i, r.pubkey)
		require.False(t, isRepeat, "log %d is the second of validator %s", i, r.pubkey)
		require.Equal(t, d.stakes[r.pubkey].owner, r.sender, "log %d", i)
		require.EqualValues(t, entry.SweepThreshold, r.threshold, "log %d", i)
		sent[r.pubkey] = r
		if entry.Target == nil {
			d.requireCachesOf(r)
			continue
		}
		require.Equal(t, append(make([]byte, 32), entry.Target[:]...), r.data[:], "log %d", i)
		require.Equal(t, d.stakes[r.pubkey], d.stakes[*entry.Target], "log %d changes the owner or the pool", i)
		target, isSent := sent[*entry.Target]
		require.True(t, isSent, "log %d comes before its target's", i)
		ether[target.pubkey] += 32
		require.Greater(t, int(target.threshold), 32+ether[target.pubkey], "log %d overfills its target", i)
	}
	require.Len(t, sent, len(planned))
	require.Len(t, ether, izarTargets)
}

// requireCachesOf requires that every member has the files that are named after a registered key.
func (d *izarTest) requireCachesOf(r loggedRequest) {
	const keyLength = len(leanxmss.PublicKey{})
	for i := range d.Count() {
		folder := filepath.Join(d.DataDir(i), pqfile.CacheFolder)
		require.FileExists(d.t, filepath.Join(folder, pqfile.CacheName(r.data[:keyLength], leanxmss.XMSS)))
		require.FileExists(d.t, filepath.Join(folder, pqfile.CacheName(r.data[keyLength:], leanxmss.VRF)))
	}
}
