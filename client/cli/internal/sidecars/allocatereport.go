package sidecars

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pods"
	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

func (f *allocateFlags) progress(m *kit.Meter) func(client.Progress) {
	retrying := f.RetryReport(m.Say)
	return func(p client.Progress) {
		switch {
		case p.Trouble != nil:
			retrying(p.Trouble)
		case p.Pending != nil:
			f.noteDeposits(p.Pending)
			m.Say(fmt.Sprintf("waiting: %s (%s)", p.Pending.Reason.Detail, p.Pending.Reason.Code))
			m.Show("keys ready", p.Pending.Held+p.Pending.Ready, p.Pending.Keys)
		}
	}
}

// noteDeposits records how many keys the cluster pays deposits for. It also counts keys that are
// still being generated, because the next answer may be the final one, which does not mention
// deposits.
func (f *allocateFlags) noteDeposits(p *wire.PendingAllocation) {
	switch {
	case p.Reason.Code == "before-izar", p.Reason.Code == "adopted-keys":
		f.missingKeys = 0 // The deposits are only planned.
	case p.Depositing > 0, p.Reason.Code == "generating":
		f.missingKeys = max(f.missingKeys, p.Depositing+p.Missing)
	}
}

func (f *allocateFlags) reportDeposits(m *kit.Meter) {
	if f.missingKeys > 0 {
		m.Say(fmt.Sprintf("the cluster lacked %s, so it paid deposits: see keysteward deposits list --pod %s/%s",
			format.Plural(f.missingKeys, "free key"), f.namespace, f.pod))
	}
}

func (f *allocateFlags) reportLostKeys(cmd *cobra.Command, a wire.Allocation) {
	if a.AfterIzar {
		f.reportIzar(cmd, a)
		return
	}
	if count := a.LostKeys - a.UnboughtKeys; count > 0 {
		lost := wire.LostKeys{Namespace: a.Namespace, Pod: a.Pod, Pool: kit.PoolName(a.Pool), Count: count}
		kit.Warn(cmd, pods.LostKeysText(lost))
	}
	if a.UnboughtKeys > 0 {
		kit.Warn(cmd, format.Plural(a.UnboughtKeys, "key")+" subtracted from --keys, because the servers buy none "+
			"now; restart the pod when more keys are free, or when they pay. Payments wait for adopted keys "+
			"(see keysteward status), and before Izar for --deposits-before-izar")
	}
}

// reportIzar replaces the advice to order new keys, which nobody can follow.
func (f *allocateFlags) reportIzar(cmd *cobra.Command, a wire.Allocation) {
	switch {
	case len(a.Keys) == 0:
		kit.Warn(cmd, "this pod has no validator left, and from Izar on none can be bought: it starts without keys")
		return
	case a.LostKeys > 0:
		kit.Warn(cmd, format.Plural(a.LostKeys, "key")+" subtracted from --keys, because from Izar on no validator "+
			"is replaced or bought")
	}
	if !f.postQuantum {
		kit.Warn(cmd, "Izar has ended BLS keys, so this pod's validators cannot sign: "+
			"give it keystores with --post-quantum")
	}
}

// reportKeptSettings tells the user if the existing keystores use a different key derivation
// function or password than the flags ask for.
func (f *allocateFlags) reportKeptSettings(
	cmd *cobra.Command,
	settings keyfolder.Settings,
	podUID string,
	m *kit.Meter,
) {
	if !cmd.Flags().Changed("kdf") {
		settings.KDF = ""
	}
	kdf, password, err := keystore.Unlike(f.out, settings.KDF, settings.Password)
	what := "key derivation and password"
	unchanged := !kdf && !password
	switch {
	case err != nil || unchanged:
		return
	case !password:
		what = "key derivation"
	case !kdf:
		what = "password"
	}
	m.Say(fmt.Sprintf("existing keystores in %s keep their %s; to replace them, stop the validator, "+
		"move the folder away, and repeat the command with --pod-uid %s", f.out, what, podUID))
}

// warnOfLeftoverSettings warns of a fee recipient or gas limit that the validator client's files
// have and the pool lacks. Such a setting is not removed, because the operator may have added it.
func (f *allocateFlags) warnOfLeftoverSettings(
	w io.Writer, pool string, settings clientconfig.Proposer, keys []validator.PublicKey,
) {
	list, err := settings.Kept(f.out, f.layout, f.remoteSigner, keys)
	if err != nil {
		fmt.Fprintf(w, "warning: cannot check the client's files for former settings of the pool: %v\n", err)
	}
	for _, kept := range list {
		advice := "unless this is intended, remove " + kept.Place + ", and restart the validator"
		if f.layout == "nimbus" && kept.Field == "gasLimit" {
			advice = "Nimbus ignores the network's schedule, so set gasLimit in the pool, and repeat the command"
		}
		fmt.Fprintln(w, kit.OneLine(fmt.Sprintf("warning: pool %s has no %s, but the client's files still have %s: %s",
			pool, kept.Field, strings.Join(kept.Values, ", "), advice)))
	}
}

func (f *allocateFlags) heldText(a wire.Allocation) string {
	held := fmt.Sprintf("pod %s/%s holds %s, fence %d", a.Namespace, a.Pod, format.Plural(len(a.Keys), "key"), a.Fence)
	if a.Pool != "" {
		held = kit.OneLine(held + ", pool " + a.Pool)
	}
	if int64(len(a.Keys)) > f.keys {
		held += fmt.Sprintf(" (%d requested, but a pod always gets all the keys that it holds)", f.keys)
	}
	return held
}

// otherChanges describes the changes of a run in which no keystore was written or removed.
func (f *allocateFlags) otherChanges(result keystore.Result, settingsWritten bool) string {
	var changes []string
	if result.Repaired {
		changes = append(changes, "files repaired in "+f.out)
	}
	if f.slashingProtection != "" {
		changes = append(changes, "slashing protection written to "+f.slashingProtection)
	}
	if settingsWritten {
		changes = append(changes,
			"the pool's fee recipient and gas limit written to "+f.out+": restart the validator if it is running")
	}
	if len(changes) == 0 {
		return f.out + " is up to date"
	}
	return strings.Join(changes, "; ")
}

func (f *allocateFlags) report(w io.Writer, a wire.Allocation, result keystore.Result, settingsWritten bool) {
	if f.importsIntoPrysm() {
		fmt.Fprintf(w, "run Prysm with --datadir=%s --enable-minimal-slashing-protection, both for the import and "+
			"at startup: otherwise Prysm ignores the slashing protection file or can disable keys\n",
			filepath.Join(f.out, keystore.PrysmData))
	}
	if result.Ended > 0 {
		fmt.Fprintf(w, "%s of exited validators kept in %s\n", format.Plural(result.Ended, "key"), f.out)
	}
	if result.Revoked > 0 {
		fmt.Fprintf(w, "%s retired and removed from %s: restart the validator if it uses them\n",
			format.Plural(result.Revoked, "key"), f.out)
	}
	held := f.heldText(a)
	if result.Written+result.Revoked == 0 {
		fmt.Fprintf(w, "%s; %s\n", held, f.otherChanges(result, settingsWritten))
		return
	}
	fmt.Fprintf(w, "%s; %s written to %s for %s", held, format.Plural(result.Written, "keystore"), f.out, f.layout)
	if result.Kept > 0 {
		fmt.Fprintf(w, ", %d kept", result.Kept)
	}
	fmt.Fprintln(w)
}

// allocateOutput is the JSON output of allocate.
type allocateOutput struct {
	wire.Allocation
	Out                string `json:"out"`
	Layout             string `json:"layout"`
	KeystoresWritten   int    `json:"keystoresWritten"`
	KeystoresKept      int    `json:"keystoresKept"`
	KeystoresRemoved   int    `json:"keystoresRemoved"`
	PostQuantumWritten int    `json:"postQuantumWritten,omitempty"`
}

func (f *allocateFlags) result(a wire.Allocation, files keystore.Result) allocateOutput {
	a.Secrets = wire.Sealed{}
	return allocateOutput{
		Allocation:       a,
		Out:              f.out,
		Layout:           f.layout,
		KeystoresWritten: files.Written,
		KeystoresKept:    files.Kept,
		KeystoresRemoved: files.Revoked,
	}
}
