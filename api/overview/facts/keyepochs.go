package facts

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// KeyEpochsPath is the URL path on the Raft port at which the leader serves a validator's results.
const KeyEpochsPath = "/peer/v1/key-epochs"

const (
	// keyEpochsTimeout is short, because a web page is waiting for the answer and can be shown
	// without it.
	keyEpochsTimeout  = 500 * time.Millisecond
	maxKeyEpochsBytes = 1 << 10
)

// KeyEpochs returns the latest results of the validator with the given index, as this node has read
// them from the chain.
type KeyEpochs func(index uint64) duty.RecentDuties

// ServeHTTP answers another member.
func (f KeyEpochs) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	index, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
	if err != nil {
		http.Error(w, "expected the index of a validator", http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(f(index)) //nolint:errchkjson // the member disconnected
}

// KeyOnChain asks the leader for the key's recent results on the chain. It returns no results if
// the request fails.
func (s *Sources) KeyOnChain(k *fsmpb.Key) duty.RecentDuties {
	if len(s.Reports.chainEpochs()) == 0 || k.GetValidatorStatus() == "" {
		return duty.RecentDuties{}
	}
	status := s.Node.Status()
	if status.IsLeader && s.KeyEpochs != nil {
		return s.KeyEpochs(k.GetValidatorIndex())
	}
	for _, p := range status.Peers {
		if p.ID == status.LeaderID && !status.IsLeader {
			return s.Reports.fetchKeyDuties(p.Raft, k.GetValidatorIndex())
		}
	}
	return duty.RecentDuties{}
}

func (r *Reports) fetchKeyDuties(address string, index uint64) (d duty.RecentDuties) {
	ctx, cancel := context.WithTimeout(context.Background(), keyEpochsTimeout)
	defer cancel()
	url := "http://" + address + KeyEpochsPath + "?index=" + strconv.FormatUint(index, 10)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return d
	}
	answer, err := r.members.RoundTrip(request)
	if err != nil {
		return d
	}
	defer answer.Body.Close()
	body := io.LimitReader(answer.Body, maxKeyEpochsBytes)
	if answer.StatusCode != http.StatusOK || json.NewDecoder(body).Decode(&d) != nil {
		return duty.RecentDuties{}
	}
	return d
}
