package fsm

import (
	"bytes"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Deposits and signing histories are valid on only one Ethereum network, so the state records its
// network. The record comes from what the cluster has done or seen, and never from a member's flags
// alone: the chain ID comes from the funding accounts, the genesis validators root from the first
// block or attestation that was allowed, and the genesis time from a beacon node. Only an admin's
// SetNetwork changes a known value. A restore takes the backup's record, because that record
// describes the backup's data.

// Network returns the network to which the data belongs. A field is unset if it is unknown. The
// chain ID is also unset if there are funding accounts on several chains, which versions up to
// 0.6.0 allowed.
func (v *View) Network() *fsmpb.Network {
	n := copyNetwork(v.Meta().GetNetwork())
	if n.GetChainId() != 0 {
		return n
	}
	for a := range v.Accounts() {
		if n.GetChainId() != 0 && n.GetChainId() != a.GetChainId() {
			n.ChainId = 0
			break
		}
		n.ChainId = a.GetChainId()
	}
	return n
}

func copyNetwork(n *fsmpb.Network) *fsmpb.Network {
	return &fsmpb.Network{
		ChainId:               n.GetChainId(),
		GenesisValidatorsRoot: n.GetGenesisValidatorsRoot(),
		GenesisTime:           n.GetGenesisTime(),
	}
}

// Contradicts reports whether the data belongs to a network other than the given one. A field that
// is unknown on either side is not compared.
func (v *View) Contradicts(given *fsmpb.Network) bool {
	recorded := v.Meta().GetNetwork()
	if rootsDiffer(recorded.GetGenesisValidatorsRoot(), given.GetGenesisValidatorsRoot()) {
		return true
	}
	switch {
	case timesDiffer(recorded.GetGenesisTime(), given.GetGenesisTime()):
		return true
	case given.GetChainId() == 0:
		return false
	case recorded.GetChainId() != 0:
		return recorded.GetChainId() != given.GetChainId()
	}
	hasAccounts := false
	for a := range v.Accounts() {
		if a.GetChainId() == given.GetChainId() {
			return false
		}
		hasAccounts = true
	}
	return hasAccounts
}

func rootsDiffer(a, b []byte) bool { return len(a) > 0 && len(b) > 0 && !bytes.Equal(a, b) }

func timesDiffer(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// completesRecord reports whether n only fills in what the record lacks. It is false if no root is
// recorded, because n may then be another network.
func completesRecord(was, n *fsmpb.Network) bool {
	keepsRoot := isSameRoot(was.GetGenesisValidatorsRoot(), n.GetGenesisValidatorsRoot())
	keepsChainID := was.GetChainId() == 0 || was.GetChainId() == n.GetChainId()
	keepsTime := was.GetGenesisTime() == 0 || was.GetGenesisTime() == n.GetGenesisTime()
	return keepsRoot && keepsChainID && keepsTime
}

// DescribeNetwork names what is known of a network. The text is part of audit records, so it must
// never change.
func DescribeNetwork(n *fsmpb.Network) string {
	var parts []string
	if id := n.GetChainId(); id != 0 {
		parts = append(parts, fmt.Sprintf("chain ID %d", id))
	}
	if root := n.GetGenesisValidatorsRoot(); len(root) > 0 {
		parts = append(parts, fmt.Sprintf("genesis validators root 0x%x", root))
	}
	if seconds := n.GetGenesisTime(); seconds != 0 {
		parts = append(parts, fmt.Sprintf("genesis time %d", seconds))
	}
	if len(parts) == 0 {
		return "an unknown network"
	}
	return strings.Join(parts, " and ")
}

// setNetwork replaces the recorded network. Repeating it changes nothing.
func (w clusterTxn) setNetwork(c *fsmpb.SetNetwork) Result {
	n := c.GetNetwork()
	length := len(n.GetGenesisValidatorsRoot())
	onlyTime := length == 0 && n.GetChainId() == 0 && n.GetGenesisTime() != 0
	valid := onlyTime || length == rootLength || (length == 0 && n.GetChainId() != 0)
	if !valid {
		return Result{Refusal: refuseNetworkInvalid(length)}
	}
	was := w.meta.GetNetwork()
	switch {
	case onlyTime:
		n = withGenesisTime(was, n.GetGenesisTime())
	case n.GetGenesisTime() == 0 && was.GetGenesisTime() != 0 && !w.view().Contradicts(n):
		// Keep the recorded genesis time, which is needed to detect a reset of the network. A
		// caller that does not know about genesis times would otherwise erase it.
		n = withGenesisTime(n, was.GetGenesisTime())
	}
	if proto.Equal(was, n) {
		return Result{}
	}
	doubtful := w.signing().historiesInDoubt(n)
	if refusal := w.signing().checkNewGenesis(n, doubtful); refusal != nil {
		return Result{Refusal: refusal}
	}
	otherRoot := rootsDiffer(was.GetGenesisValidatorsRoot(), n.GetGenesisValidatorsRoot())
	if otherRoot || timesDiffer(was.GetGenesisTime(), n.GetGenesisTime()) {
		// The recorded justified epochs were counted from another genesis.
		w.meta.HighestJustified = 0
		w.meta.FormerJustified = 0
	}
	if !completesRecord(was, n) && w.follows(confirmationsEndWithTheNetwork) {
		w.signing().endConfirmations()
	}
	w.signing().requireNewWatermarks(doubtful)
	w.meta.Network = n
	w.record(auditaction.NetworkSet, w.meta.GetClusterId(), DescribeNetwork(n)+"; before: "+DescribeNetwork(was))
	return Result{}
}

// observeGenesis records the genesis time if none is known yet. A different time that is reported
// later means that the network was reset, and must not replace the recorded time.
func (w clusterTxn) observeGenesis(c *fsmpb.ObserveGenesis) Result {
	if was := w.meta.GetNetwork(); was.GetGenesisTime() == 0 && c.GetGenesisTime() != 0 {
		w.meta.Network = withGenesisTime(was, c.GetGenesisTime())
		w.record(auditaction.NetworkObserve, w.meta.GetClusterId(), DescribeNetwork(w.meta.GetNetwork()))
	}
	return Result{}
}

func withGenesisTime(n *fsmpb.Network, seconds uint64) *fsmpb.Network {
	n = copyNetwork(n)
	n.GenesisTime = seconds
	return n
}

// checkSignedRoot refuses signatures for a chain other than the recorded one. Commands below
// [RevocationLevel] name no chain.
func (w clusterTxn) checkSignedRoot(root []byte) *Refusal {
	if len(root) != 0 && len(root) != rootLength {
		return refuseNetworkInvalid(len(root))
	}
	if recorded := w.meta.GetNetwork().GetGenesisValidatorsRoot(); rootsDiffer(recorded, root) {
		return refuseNetworkDiffers(recorded, root)
	}
	return nil
}

// noteSignedRoot records the genesis validators root of an allowed signature, unless a root is
// already recorded. That root is the same one ([clusterTxn.checkSignedRoot]), so the exception only
// saves a copy.
func (w clusterTxn) noteSignedRoot(root []byte) {
	if was := w.meta.GetNetwork(); len(root) > 0 && len(was.GetGenesisValidatorsRoot()) == 0 {
		w.meta.Network = copyNetwork(was)
		w.meta.Network.GenesisValidatorsRoot = root
	}
}

// SuitsAnyNetwork reports whether a leader may propose a command although the leader's flags name a
// different network than the state does. That is allowed for commands that keep the cluster
// running, repair it or stop validators, and for commands about logical clouds. It is not allowed
// for a new kind of command unless that command is added here.
func SuitsAnyNetwork(c *fsmpb.Command) bool {
	switch c.GetBody().(type) {
	case *fsmpb.Command_Tick, *fsmpb.Command_SetMember, *fsmpb.Command_RemoveMember, *fsmpb.Command_RaiseFeatureLevel,
		*fsmpb.Command_Checkpoint, *fsmpb.Command_RecordAct, *fsmpb.Command_SetNetwork,

		*fsmpb.Command_InstallKeyring, *fsmpb.Command_UpdateKeyring, *fsmpb.Command_Reseal,
		*fsmpb.Command_CreateToken, *fsmpb.Command_RevokeToken, *fsmpb.Command_ExtendTokens,
		*fsmpb.Command_ConfirmToken, *fsmpb.Command_SetSuspension,
		*fsmpb.Command_StageRestore, *fsmpb.Command_AbandonRestore, *fsmpb.Command_FinishRestore,

		*fsmpb.Command_PauseSigning, *fsmpb.Command_Release, *fsmpb.Command_ObservePods, *fsmpb.Command_RenewLease,

		*fsmpb.Command_PutObject, *fsmpb.Command_DeleteObject, *fsmpb.Command_ActOnCloud,
		*fsmpb.Command_InstallCloudKey, *fsmpb.Command_RequestCertificates, *fsmpb.Command_ObserveCertificates,
		*fsmpb.Command_IdentifyCluster, *fsmpb.Command_ObserveCluster, *fsmpb.Command_DiscloseKubeconfig:
		return true
	}
	return false
}
