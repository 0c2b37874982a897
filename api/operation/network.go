package operation

import (
	"bytes"
	"encoding/hex"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func networkOf(view *fsm.View) wire.Network {
	n := view.Network()
	w := wire.Network{ChainID: httpserver.Int(n.GetChainId())}
	if root := n.GetGenesisValidatorsRoot(); len(root) > 0 {
		w.GenesisValidatorsRoot = httpserver.Hex(root)
	}
	return w
}

func (s *Service) setNetwork(c *httpserver.Call, body wire.Network) (httpserver.Answer, error) {
	root, err := hex.DecodeString(strings.TrimPrefix(body.GenesisValidatorsRoot, "0x"))
	badRoot := body.GenesisValidatorsRoot != "" && (err != nil || len(root) != 32)
	switch {
	case badRoot:
		return httpserver.Answer{}, problem.BadField("genesisValidatorsRoot", "expected 0x and 64 hex digits")
	case body.ChainID < 0:
		return httpserver.Answer{}, problem.BadField("chainId", "must not be negative")
	case body == wire.Network{}:
		return httpserver.Answer{}, problem.BadField("chainId", "required without genesisValidatorsRoot")
	}
	set := &fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: uint64(body.ChainID), GenesisValidatorsRoot: root}}
	if networksDiffer(s.cfg.Network, set.GetNetwork()) {
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"the flags of leader %s have %s, so with %s it would sign, pay and hand out nothing: check that this is the right cluster; "+
				"if its record is wrong, first restart all members with the flags of the right network",
			c.Node().Status().NodeID, fsm.DescribeNetwork(s.cfg.Network), fsm.DescribeNetwork(set.GetNetwork()))
	}
	if _, err := c.Propose(&fsmpb.Command{Body: &fsmpb.Command_SetNetwork{SetNetwork: set}}); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(networkOf(c.Node().View())), nil
}

// networksDiffer compares only what both sides know.
func networksDiffer(a, b *fsmpb.Network) bool {
	if a.GetChainId() != 0 && b.GetChainId() != 0 && a.GetChainId() != b.GetChainId() {
		return true
	}
	bothHaveRoots := len(a.GetGenesisValidatorsRoot()) > 0 && len(b.GetGenesisValidatorsRoot()) > 0
	return bothHaveRoots && !bytes.Equal(a.GetGenesisValidatorsRoot(), b.GetGenesisValidatorsRoot())
}
