package fsm

import (
	"bytes"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Deposits and signing histories mean something on one network only, so the network belongs to the data. It is known from results, and
// never from a member's flags alone: the chain ID from the funding accounts, and the genesis validators root from the first block or
// attestation that was allowed. Only an admin's SetNetwork changes what is known.

// Network returns the network to which the data belongs. A field is unset if it is unknown. So is the chain ID if there are funding
// accounts on several chains, which versions up to 0.6.0 allowed.
func (v *View) Network() *fsmpb.Network {
	recorded := v.Meta().GetNetwork()
	n := &fsmpb.Network{ChainId: recorded.GetChainId(), GenesisValidatorsRoot: recorded.GetGenesisValidatorsRoot()}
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

// Contradicts reports whether the data belongs to another network than the given one. What either side does not know is no
// contradiction.
func (v *View) Contradicts(given *fsmpb.Network) bool {
	recorded := v.Meta().GetNetwork()
	if rootsDiffer(recorded.GetGenesisValidatorsRoot(), given.GetGenesisValidatorsRoot()) {
		return true
	}
	switch {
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

// DescribeNetwork names what is known of a network. The text is part of audit records, so it must never change.
func DescribeNetwork(n *fsmpb.Network) string {
	var parts []string
	if id := n.GetChainId(); id != 0 {
		parts = append(parts, fmt.Sprintf("chain ID %d", id))
	}
	if root := n.GetGenesisValidatorsRoot(); len(root) > 0 {
		parts = append(parts, fmt.Sprintf("genesis validators root 0x%x", root))
	}
	if len(parts) == 0 {
		return "an unknown network"
	}
	return strings.Join(parts, " and ")
}

// setNetwork replaces the record. Repeating it changes nothing.
func (w clusterTxn) setNetwork(c *fsmpb.SetNetwork) Result {
	n := c.GetNetwork()
	length := len(n.GetGenesisValidatorsRoot())
	valid := length == rootLength || (length == 0 && n.GetChainId() != 0)
	if !valid {
		return Result{Refusal: refuseNetworkInvalid(length)}
	}
	if was := w.meta.GetNetwork(); !proto.Equal(was, n) {
		w.meta.Network = n
		w.record("network.set", w.meta.GetClusterId(), DescribeNetwork(n)+"; before: "+DescribeNetwork(was))
	}
	return Result{}
}

// checkSignedRoot refuses signatures for another chain than the recorded one. Commands below [RevocationLevel] name none.
func (w clusterTxn) checkSignedRoot(root []byte) *Refusal {
	if len(root) != 0 && len(root) != rootLength {
		return refuseNetworkInvalid(len(root))
	}
	if recorded := w.meta.GetNetwork().GetGenesisValidatorsRoot(); rootsDiffer(recorded, root) {
		return refuseNetworkDiffers(recorded, root)
	}
	return nil
}

// noteSignedRoot records the chain of a signature that was allowed, if it is the first.
func (w clusterTxn) noteSignedRoot(root []byte) {
	if was := w.meta.GetNetwork(); len(root) > 0 && len(was.GetGenesisValidatorsRoot()) == 0 {
		w.meta.Network = &fsmpb.Network{ChainId: was.GetChainId(), GenesisValidatorsRoot: root}
	}
}

// SuitsAnyNetwork reports whether a leader may propose a command although its flags contradict the data. That holds for what
// keeps the cluster running, repairs it, or stops validators, and for logical clouds. It does not hold for a new kind of command.
func SuitsAnyNetwork(c *fsmpb.Command) bool {
	switch c.GetBody().(type) {
	case *fsmpb.Command_Tick, *fsmpb.Command_SetMember, *fsmpb.Command_RemoveMember, *fsmpb.Command_RaiseFeatureLevel,
		*fsmpb.Command_Checkpoint, *fsmpb.Command_RecordAct, *fsmpb.Command_SetNetwork,

		*fsmpb.Command_InstallKeyring, *fsmpb.Command_UpdateKeyring, *fsmpb.Command_Reseal,
		*fsmpb.Command_CreateToken, *fsmpb.Command_RevokeToken, *fsmpb.Command_ExtendTokens, *fsmpb.Command_ConfirmToken,
		*fsmpb.Command_SetSuspension, *fsmpb.Command_StageRestore, *fsmpb.Command_AbandonRestore, *fsmpb.Command_FinishRestore,

		*fsmpb.Command_PauseSigning, *fsmpb.Command_Release, *fsmpb.Command_ObservePods, *fsmpb.Command_RenewLease,

		*fsmpb.Command_PutObject, *fsmpb.Command_DeleteObject, *fsmpb.Command_ActOnCloud, *fsmpb.Command_InstallCloudKey,
		*fsmpb.Command_RequestCertificates, *fsmpb.Command_ObserveCertificates, *fsmpb.Command_IdentifyCluster,
		*fsmpb.Command_ObserveCluster, *fsmpb.Command_DiscloseKubeconfig:
		return true
	}
	return false
}
