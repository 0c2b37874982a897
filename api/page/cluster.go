package page

import (
	"cmp"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
)

// cluster returns the data that the cluster view needs in addition to the overview: the
// key-encryption keys.
func (v *viewRequest) cluster() (any, error) {
	var seal wire.Seal
	if v.Limited() {
		return seal, nil
	}
	err := v.call.Invoke(http.MethodGet, "/v1/seal", nil, &seal)
	return seal, err
}

var memberStatuses = map[wire.MemberState]statusLabel{
	wire.MemberStateLeader: {"lead", "Leader"}, wire.MemberStateInSync: {"", "In sync"},
	wire.MemberStateLagging: {"warn", "Lagging"}, wire.MemberStateJoining: {"wait", "Joining"},
	wire.MemberStateSealed: {"bad", "Sealed"}, wire.MemberStateNoLeader: {"warn", "No leader"},
	wire.MemberStateUnreachable: {"bad", "Unreachable"},
}

func memberStatus(state wire.MemberState) statusLabel {
	return cmp.Or(memberStatuses[state], statusLabel{"wait", "Unknown"})
}

func (v *viewRequest) OneAddress() bool { return v.cfg.OneAddress }

// OtherNodes returns the addresses of the other members by name, so that the page can link to them
// if this node fails.
func (v *viewRequest) OtherNodes() map[string]string {
	others := make(map[string]string)
	for _, m := range v.Cluster.Members {
		if address := v.state.Member(m.ID).GetApiUrl(); m.ID != v.Node && address != "" {
			others[m.Name] = address
		}
	}
	return others
}
