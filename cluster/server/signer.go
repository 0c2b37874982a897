package server

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/outside"
)

// signerOptions are the flags of the remote signer.
type signerOptions struct {
	addr                string
	operations          bool
	confirmAttestations int
	confirmMode         string
}

func (o *signerOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&o.addr, "signer-addr", "",
		"listen address of the remote signer (Web3Signer API) for validator clients; "+
			"uses --tls-cert, which is required except on a loopback address (needs --network)")
	f.BoolVar(&o.operations, "signer-operations", false,
		"let the remote signer sign exits for operators and admins, and deposits for admins, "+
			"if the request names no pod")
	f.IntVar(&o.confirmAttestations, "confirm-attestations", 0,
		"number of beacon nodes that must confirm an attestation's source and target before it is signed; "+
			"must be a majority of those in --beacon-api (0: no check)")
	f.StringVar(&o.confirmMode, "confirm-mode", string(confirm.Enforce),
		"action if too few beacon nodes confirm an attestation: warn (sign it), enforce "+
			"(refuse it if a beacon node disagrees, sign it if the others are silent) or strict (refuse it)")
}

func (o *signerOptions) confirmation() confirm.Confirmation {
	return confirm.Confirmation{Needed: o.confirmAttestations, Mode: confirm.Mode(o.confirmMode)}
}

func (o *signerOptions) checkConfirmation(beaconAPI urlList) error {
	switch {
	case o.confirmAttestations == 0 && o.confirmMode != string(confirm.Enforce):
		return fmt.Errorf("--confirm-mode %s needs --confirm-attestations", o.confirmMode)
	case o.confirmAttestations == 0:
		return nil
	case o.addr == "":
		return errors.New(
			"--confirm-attestations needs --signer-addr: only attestations that the remote signer signs can be checked")
	case beaconAPI == "":
		return errors.New("--confirm-attestations needs --beacon-api, once for each beacon node")
	}
	return o.confirmation().Check(beaconAPI.urls())
}

func (o *signerOptions) check(t *tlsOptions) error {
	if o.addr == "" {
		if o.operations {
			return errors.New("--signer-operations needs --signer-addr")
		}
		return nil
	}
	if _, _, err := net.SplitHostPort(o.addr); err != nil {
		return fmt.Errorf("--signer-addr %q: expected HOST:PORT", o.addr)
	}
	if t.api.Cert == "" && !outside.IsLoopback(o.addr) {
		return fmt.Errorf(
			"--signer-addr %s: addresses other than loopback need --tls-cert and --tls-key (see keysteward tls init)",
			o.addr)
	}
	return nil
}

// openSigner creates the remote signer and opens its port. It does nothing without --signer-addr.
func (o *options) openSigner(ctx context.Context, c *components, keys signer.Keys, chain *validators.Chain) error {
	if o.signer.addr == "" {
		return nil
	}
	version, err := o.deposits.genesisForkVersion()
	if err != nil {
		return err
	}
	c.signerNetwork = message.Network{
		GenesisForkVersion: version,
		SlotsPerEpoch:      uint64(chain.SlotsPerEpoch), //nolint:gosec // positive
		Minimal:            o.deposits.isMinimal(),
	}
	clock := signer.Chain{
		GenesisTime: chain.GenesisTime, GenesisValidatorsRoot: chain.GenesisValidatorsRoot,
		SecondsPerSlot: chain.SecondsPerSlot, SlotsPerEpoch: chain.SlotsPerEpoch,
	}
	c.confirmer, err = o.newConfirmer(c, chain)
	if err != nil {
		return err
	}
	forkVersions, err := o.newForkVersions(c, chain)
	if err != nil {
		return err
	}
	c.signer, err = signer.New(signer.Config{
		Node: c.node, Link: c.link, Keys: keys, Chain: clock, Confirmer: c.confirmer, ForkVersions: forkVersions,
		Exits:    signer.ExitConfig{Limit: o.exitLimit(), OnRefusal: c.refusedExits.NoteLimit},
		Registry: c.metrics, Logger: c.log,
	})
	if err != nil {
		return err
	}
	c.openedSigner.Store(c.signer)
	c.signerListener, err = c.sockets.listen(ctx, o.signer.addr)
	if err != nil {
		return fmt.Errorf("--signer-addr: %w", err)
	}
	return nil
}

// newConfirmer creates the component that checks attestations against the beacon nodes before they
// are signed. It returns nil without --confirm-attestations.
func (o *options) newConfirmer(c *components, chain *validators.Chain) (*confirm.Confirmer, error) {
	if o.signer.confirmAttestations == 0 {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	cfg.Metrics = c.metrics
	slot := time.Duration(chain.SecondsPerSlot) * time.Second
	return confirm.NewConfirmer(cfg, o.signer.confirmation(), chain.GenesisTime, slot, c.signerNetwork.SlotsPerEpoch)
}

// newForkVersions creates the component that knows which fork versions a later fork has superseded.
// It returns nil without --beacon-api.
func (o *options) newForkVersions(c *components, chain *validators.Chain) (*confirm.ForkVersions, error) {
	if o.beaconAPI == "" {
		return nil, nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return nil, err
	}
	cfg.Metrics = c.metrics
	slot := time.Duration(chain.SecondsPerSlot) * time.Second
	return confirm.NewForkVersions(cfg, chain.GenesisTime, slot, c.signerNetwork.SlotsPerEpoch)
}

// whyUnfitToLead returns why this node should not be the leader, or an empty string. The possible
// reasons are:
//   - The wall clock differs from the median of the voters' clocks, which the signer uses. This
//     applies even if no majority has outvoted the clock.
//   - A member and its validator client use another Ethereum network than this node's flags name.
//   - A certificate is invalid.
func (c *components) whyUnfitToLead() string {
	if s := c.openedSigner.Load(); s != nil {
		if err := s.CheckClock(); err != nil {
			return err.Error()
		}
		if reason := s.Disputed(); reason != "" {
			return reason
		}
	}
	return c.certificates.whyUnfitToLead()
}

// exitDomain returns the function that provides the signing domain of voluntary exits, or nil
// without --signer-operations.
func (o *signerOptions) exitDomain(cfg validators.Config) func(context.Context) (message.ExitDomain, error) {
	if !o.operations {
		return nil
	}
	return func(ctx context.Context) (message.ExitDomain, error) {
		d := message.ExitDomain{
			CapellaVersion:        cfg.Chain.CapellaForkVersion,
			GenesisValidatorsRoot: cfg.Chain.GenesisValidatorsRoot,
		}
		if d.CapellaVersion != [4]byte{} || cfg.Beacon == nil {
			return d, nil
		}
		rules, err := cfg.Beacon.Rules(ctx)
		d.CapellaVersion = rules.CapellaForkVersion
		return d, err
	}
}

func (o *depositOptions) genesisForkVersion() ([4]byte, error) {
	if o.network != networkCustom {
		n, err := o.resolveNetwork()
		return n.ForkVersion, err
	}
	version, err := hex.DecodeString(strings.TrimPrefix(o.forkVersion, "0x"))
	if err != nil || len(version) != 4 {
		return [4]byte{}, fmt.Errorf("--fork-version %q: expected 0x and 8 hex digits", o.forkVersion)
	}
	return [4]byte(version), nil
}
