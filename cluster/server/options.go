package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/seal"
)

// options are the flags of `keysteward server`, grouped by topic. Each group registers and checks
// its flags, and creates the components that they enable.
type options struct {
	// version is the version of the program.
	version string
	sockets sockets

	node              nodeOptions
	listen            listenOptions
	tls               tlsOptions
	seal              []string
	callers           callerOptions
	signIn            signInOptions
	quarantine        quarantineOptions
	statefulSet       statefulSetOptions
	deposits          depositOptions
	beaconAPI         urlList
	beaconHeadersFile string
	beaconNodes       *outside.Services // beaconNodes is set by openServices.
	exits             exitOptions
	signer            signerOptions
	observability     observabilityOptions
	auditFile         string
	backup            backupOptions
	logicalClouds     string
}

// flagTopic is a heading of the server's help, with the function that registers its flags.
type flagTopic struct {
	name string
	bind func(*pflag.FlagSet)
}

// flagTopics returns the groups of flags, in the order of docs/reference/configuration.md.
func (o *options) flagTopics() []flagTopic {
	return []flagTopic{
		{"Node", o.node.bind},
		{"Addresses and members", o.listen.bind},
		{"TLS", o.tls.bind},
		{"Encryption of secrets", func(f *pflag.FlagSet) {
			f.StringSliceVar(&o.seal, "seal", nil, "key-encryption keys, tried in this order: "+
				"file:/PATH with 64 hex digits (openssl rand -hex 32); passphrase:/PATH; "+
				"tpm:DEVICE; kms:[NAME@]unix:///SOCKET (at least one is required)")
		}},
		{"Authentication and permissions", o.callers.bind},
		{"Browser sign-in", o.signIn.bind},
		{"Key quarantine and leases", o.quarantine.bind},
		{"Members in Kubernetes", o.statefulSet.bind},
		{"Deposits", o.deposits.bind},
		{"Validator status", func(f *pflag.FlagSet) {
			f.Var(&o.beaconAPI, "beacon-api",
				"URL of a beacon node, used to read earlier deposits and duties, submit voluntary exits, "+
					"and retire exited, slashed and withdrawn validators; "+
					"repeat for failover and --confirm-attestations (needs --network)")
			f.StringVar(&o.beaconHeadersFile, "beacon-api-headers-file", "",
				"file with HTTP headers for --beacon-api"+headersHelp)
			o.exits.bind(f)
		}},
		{"Remote signer", o.signer.bind},
		{"Logical clouds", func(f *pflag.FlagSet) {
			f.StringVar(&o.logicalClouds, "logical-clouds", "on",
				"whether logical clouds are enabled: on or off; with off, requests for them are refused, and "+
					"existing clouds are neither applied nor renewed; set the same value on all nodes")
		}},
		{"Logs, traces and profiles", o.observability.bind},
		{"Audit", func(f *pflag.FlagSet) {
			f.StringVar(&o.auditFile, "audit-file", "",
				"file to which every audit record is appended as a JSON line, or - for standard output; each node "+
					"needs its own file")
		}},
		{"Scheduled backups", o.backup.bind},
	}
}

func (o *options) bind(f *pflag.FlagSet) {
	for _, s := range o.flagTopics() {
		s.bind(f)
	}
}

// FlagGroup contains the flags of `keysteward server` that belong to one topic, in order.
type FlagGroup struct {
	Subject string
	Flags   *pflag.FlagSet
}

// FlagGroups returns all flags of `keysteward server`, for its help and its documentation.
func FlagGroups() []FlagGroup {
	var o options
	var groups []FlagGroup
	for _, s := range o.flagTopics() {
		flags := pflag.NewFlagSet(s.name, pflag.ContinueOnError)
		flags.SortFlags = false
		s.bind(flags)
		groups = append(groups, FlagGroup{s.name, flags})
	}
	return groups
}

// check validates the flags. Its errors are final: systemd does not restart the service after them.
// The checks must therefore not depend on any file, device, address or host name.
func (o *options) check() error {
	requiredFlags := []struct{ flag, value string }{
		{"name", o.node.name}, {"data-dir", o.node.dataDir}, {"seal", strings.Join(o.seal, ",")},
	}
	for _, required := range requiredFlags {
		if required.value == "" {
			return fmt.Errorf("--%s is required", required.flag)
		}
	}
	publicNetwork := o.deposits.network != "" && o.deposits.network != networkCustom
	if len(o.deposits.rpc) > 0 || publicNetwork {
		if _, err := o.deposits.resolveNetwork(); err != nil {
			return err
		}
	}
	if o.logicalClouds != "on" && o.logicalClouds != "off" {
		return fmt.Errorf("--logical-clouds %q: expected on or off", o.logicalClouds)
	}
	if o.beaconAPI != "" {
		if _, err := o.beaconConfig(); err != nil {
			return err
		}
	}
	err := errors.Join(
		o.checkRanges(),
		o.callers.check(o.statefulSet.name),
		o.signIn.check(),
		o.quarantine.checkWitness(o.callers.kubernetes),
		o.statefulSet.check(o.callers.kubernetes),
		o.backup.check(),
		o.observability.check(),
	)
	if err != nil {
		return err
	}
	if err := o.listen.check(); err != nil {
		return err
	}
	if err := o.tls.check(&o.listen); err != nil {
		return err
	}
	if err := o.signer.check(&o.tls); err != nil {
		return err
	}
	if err := o.signer.checkConfirmation(o.beaconAPI); err != nil {
		return err
	}
	if err := o.checkNumbers(); err != nil {
		return err
	}
	if err := o.checkPeers(); err != nil {
		return err
	}
	if _, err := parseKEKs(o.seal); err != nil {
		return err
	}
	return o.checkChain()
}

func (o *options) checkPeers() error {
	_, err := o.listen.initialMembers(o.node.name)
	if errors.Is(err, errNotAPeer) && o.node.name == o.node.hostName {
		return nil // The host may get its name later, so assemble reports this.
	}
	return err
}

// checkChain checks the network flags, and the deposit and signer flags that depend on the network.
func (o *options) checkChain() error {
	if o.beaconAPI == "" && o.beaconHeadersFile != "" {
		return errors.New("--beacon-api is missing: --beacon-api-headers-file needs it")
	}
	if err := o.deposits.check(o.beaconAPI != ""); err != nil {
		return err
	}
	chain, err := o.deposits.beaconChain()
	if err != nil || o.signer.addr == "" {
		return err
	}
	if chain == nil {
		return errors.New("--signer-addr needs --network, because slashing protection depends on the chain's clock; " +
			"a custom network also needs --beacon-api, or --genesis-time and --genesis-validators-root")
	}
	_, err = o.deposits.genesisForkVersion()
	return err
}

// checkNumbers checks numbers that do not depend on other flags.
func (o *options) checkNumbers() error {
	switch {
	case o.listen.maxConnections < 1:
		return fmt.Errorf("--max-connections %d: expected at least 1", o.listen.maxConnections)
	case o.node.snapshotsKept < 1:
		return fmt.Errorf("--snapshots-kept %d: expected at least 1", o.node.snapshotsKept)
	case o.node.drain < 0:
		return fmt.Errorf("--drain %v: must not be negative", o.node.drain)
	case o.callers.maxKeysPerPod < 1:
		return fmt.Errorf("--max-keys-per-pod %d: expected at least 1", o.callers.maxKeysPerPod)
	case o.callers.maxKeysPerPod > fsm.MaxKeysPerPod:
		return fmt.Errorf("--max-keys-per-pod %d: expected at most %d", o.callers.maxKeysPerPod, fsm.MaxKeysPerPod)
	}
	return nil
}

// checkRanges checks the flags whose type allows more values than are valid.
func (o *options) checkRanges() error {
	if err := o.quarantine.checkTimes(o.deposits.network == networkCustom); err != nil {
		return err
	}
	return cmp.Or(o.node.checkElections(), o.node.checkMaxFeatureLevel())
}

// warnOfRiskyFlags logs a warning for flag values that are valid but probably a mistake.
func (o *options) warnOfRiskyFlags(log *slog.Logger) {
	if n, err := o.deposits.resolveNetwork(); err == nil && n.Warning != "" {
		log.Warn("deposits may fail on this network", "network", n.Name, "reason", n.Warning)
	}
	if n, err := o.deposits.resolveNetwork(); err == nil && n.Name != networkCustom && o.deposits.bls {
		log.Warn("--bls-withdrawal can lose the stake", "reason", validator.BLSWarning)
	}
	if o.callers.tokenHashes == "" && o.tls.api.CA == "" {
		log.Warn("only tokens stored in the cluster are accepted, and a new cluster has none: " +
			"set --token-hashes or --tls-client-ca")
	}
}

func (o *options) openSeal(log *slog.Logger) (*seal.Sealer, error) {
	keks, err := parseKEKs(o.seal)
	if err != nil {
		return nil, err
	}
	return seal.NewSealer(log, keks...), nil
}

func parseKEKs(descriptions []string) ([]seal.KEK, error) {
	keks := make([]seal.KEK, len(descriptions))
	for i, description := range descriptions {
		var err error
		keks[i], err = seal.ParseKEK(description)
		if err != nil {
			return nil, fmt.Errorf("--seal: %w", err)
		}
	}
	return keks, nil
}
