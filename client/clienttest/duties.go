package clienttest

import (
	"bytes"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const slotsPerEpoch = 32

// Epoch is the length of an epoch of the cluster's chain.
const Epoch = slotsPerEpoch * 12 * time.Second

// SetClock sets the time that later changes record.
func (c *Cluster) SetClock(now time.Time) { c.state.SetClock(now.UnixMilli()) }

// Attest records that the remote signer has attested in an epoch with the given keys. Pods must
// hold these keys.
func (c *Cluster) Attest(epoch uint64, pubkeys ...string) {
	c.tb.Helper()
	request := &fsmpb.SigningRequest{
		AttestationSlot: epoch * slotsPerEpoch,
		Attestation: &fsmpb.SignedAttestation{
			Source:      epoch - 1,
			Target:      epoch,
			SigningRoot: bytes.Repeat([]byte{1}, 32),
		},
	}
	for _, pubkey := range pubkeys {
		k := c.state.View().Key(hexutil.MustDecode(pubkey))
		request.Signers = append(request.Signers, &fsmpb.KeysOfPod{
			Pod:     k.GetHolder(),
			Pubkeys: [][]byte{k.GetPubkey()},
		})
	}
	got, err := c.state.Apply(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot:   request.GetAttestationSlot(),
		SlotsPerEpoch: slotsPerEpoch,
		Requests:      []*fsmpb.SigningRequest{request},
	}))
	if err != nil {
		c.tb.Fatalf("attest in epoch %d: %v", epoch, err)
	}
	decisions, _ := got.(fsm.SignatureDecisions)
	for _, refusal := range decisions {
		if refusal != nil {
			c.tb.Fatalf("attest in epoch %d: %v", epoch, refusal)
		}
	}
}
