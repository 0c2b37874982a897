package guards

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"time"

	"github.com/keysteward/keysteward/cluster/duties"
)

type beaconState int

const (
	healthy beaconState = iota
	// late gets each block lateBy into its slot.
	late
	// lacksBlock never gets a block within its slot, like a correct beacon node that rejects the blocks of an invalid chain.
	lacksBlock
	unreachable
	hanging
)

const lateBy = 3 * time.Second

// beaconNode agrees with the requests of [duties.Chain]. Their fork version has replaced 0x04000000.
type beaconNode struct {
	chain duties.Chain
	state beaconState
}

func (b *beaconNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	slot := b.chain.Slot(time.Now())
	head := slot
	switch b.state {
	case healthy:
	case late:
		head = b.chain.Slot(time.Now().Add(-lateBy))
	case lacksBlock:
		head--
	case unreachable:
		w.WriteHeader(http.StatusBadGateway)
		return w.Result(), nil
	case hanging:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	switch path.Base(r.URL.Path) {
	case "syncing":
		fmt.Fprintf(w, `{"data":{"head_slot":"%d","is_syncing":false}}`, head)
	case "attestation_data":
		_, data, _ := bytes.Cut(b.chain.Attestation(slot, 0), []byte(`"attestation":`))
		fmt.Fprintf(w, `{"data":%s`, data)
	case "deposit_contract":
		fmt.Fprintf(w, `{"data":{"chain_id":"1","address":"0x%040x"}}`, 0)
	case "genesis":
		fmt.Fprint(w, `{"data":{"genesis_fork_version":"0x00000000"}}`)
	case "spec":
		fmt.Fprintf(w, `{"data":{"SLOTS_PER_EPOCH":"%d","DENEB_FORK_EPOCH":"0","DENEB_FORK_VERSION":"0x04000000",`+
			`"ELECTRA_FORK_EPOCH":"10","ELECTRA_FORK_VERSION":"0x05000000"}}`, slotsPerEpoch)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
	return w.Result(), nil
}
