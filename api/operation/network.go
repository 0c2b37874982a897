package operation

import (
	"bytes"
	"encoding/hex"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func networkOf(view *fsm.View) wire.Network {
	n := view.Network()
	w := wire.Network{ChainID: httpserver.Int(n.GetChainId()), GenesisTime: httpserver.Int(n.GetGenesisTime())}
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
	case body.GenesisTime < 0:
		return httpserver.Answer{}, problem.BadField("genesisTime", "must not be negative")
	case body == wire.Network{}:
		return httpserver.Answer{}, problem.BadField("chainId",
			"required unless genesisValidatorsRoot or genesisTime is set")
	}
	set := &fsmpb.SetNetwork{Network: &fsmpb.Network{
		ChainId: uint64(body.ChainID), GenesisValidatorsRoot: root, GenesisTime: uint64(body.GenesisTime),
	}}
	if seconds := set.GetNetwork().GetGenesisTime(); seconds != 0 && !s.knowsGenesisTime(seconds) {
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"neither the flags nor the beacon nodes of leader %s confirm genesis time %d, and only custom networks "+
				"record a genesis time: use the time that a beacon node returns at "+
				"/eth/v1/beacon/genesis", c.Node().Status().NodeID, seconds)
	}
	if networksDiffer(s.cfg.Network, set.GetNetwork()) {
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"the flags of leader %s specify %s, so recording %s would stop the leader from signing, paying "+
				"deposits and assigning keys. Check that this is the right cluster. If the recorded network "+
				"is wrong, first restart all members with the flags of the right network",
			c.Node().Status().NodeID, fsm.DescribeNetwork(s.cfg.Network), fsm.DescribeNetwork(set.GetNetwork()))
	}
	if _, err := c.Propose(fsmpb.NewCommand(set)); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(networkOf(c.Node().View())), nil
}

// knowsGenesisTime reports whether this node's flags or one of its beacon nodes have the given
// genesis time. Beacon nodes count too, because the leader may have been started with the wrong
// time that the request is meant to correct.
func (s *Service) knowsGenesisTime(seconds uint64) bool {
	answered := s.cfg.GenesisAnswers != nil && s.cfg.GenesisAnswers(seconds) > 0
	return answered || s.cfg.Network.GetGenesisTime() == seconds
}

// networksDiffer compares the chain IDs and the genesis validators roots. It skips a value that
// either side lacks.
func networksDiffer(a, b *fsmpb.Network) bool {
	if a.GetChainId() != 0 && b.GetChainId() != 0 && a.GetChainId() != b.GetChainId() {
		return true
	}
	bothHaveRoots := len(a.GetGenesisValidatorsRoot()) > 0 && len(b.GetGenesisValidatorsRoot()) > 0
	return bothHaveRoots && !bytes.Equal(a.GetGenesisValidatorsRoot(), b.GetGenesisValidatorsRoot())
}
