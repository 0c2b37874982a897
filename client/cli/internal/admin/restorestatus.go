package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func (l *listing) restoreStatus(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	r, err := c.Restore(ctx)
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), r, func(g *kit.Grid) {
		restoreNotes(g, r)
		if r.Open && len(r.Missing) == 0 {
			g.Note("ready to confirm: the cluster has finished its checks")
		}
		if r.Number > 0 {
			restoredKeyNotes(g, r)
			disputeNotes(g, r)
			paymentNotes(g, r)
			printSteps(g, stepsAfter(r))
		}
	})
}

// restoreNotes summarizes a restore for "restore status" and "cluster status".
func restoreNotes(g *kit.Grid, r wire.Restore) {
	switch {
	case r.Number == 0:
		g.Note("no backup was restored")
	case !r.Open:
		g.Note("restore %d (backup of %s, index %d) was confirmed by %s at %s",
			r.Number, timeText(r.BackupMade), r.BackupIndex, r.ConfirmedBy, timeText(r.ConfirmedAt))
	default:
		g.Note("RESTORED, NOT CONFIRMED: %s restored the backup of %s, index %d, at %s (restore %d)",
			r.By, timeText(r.BackupMade), r.BackupIndex, timeText(r.At), r.Number)
		if effects := effectsOfRestore(r.Unused); effects != "" {
			g.Note("until it is confirmed, %s", effects)
		}
		if r.AfterIzar {
			g.Note("%s", kit.SilenceProvesNothing)
		}
		for _, m := range r.Missing {
			g.Note("missing: %s", m.Detail)
		}
		if !r.Unused.Validators {
			g.Note("%s in quarantine without an allocation", format.Plural(r.RestingKeys, "key"))
		}
	}
}

func effectsOfRestore(unused wire.Unused) string {
	switch unused {
	case wire.Unused{Validators: true, Clouds: true}:
		return ""
	case wire.Unused{Validators: true}:
		return "logical clouds do not change"
	case wire.Unused{Clouds: true}:
		return "no keys are allocated, and deposits stop"
	}
	return "no keys are allocated, deposits stop, and logical clouds do not change"
}

func restoredKeyNotes(g *kit.Grid, r wire.Restore) {
	if !r.WaitEndsAt.IsZero() && !r.Unused.Validators {
		g.Note("keystores and exports are unavailable until about %s", timeText(r.WaitEndsAt))
	}
	for _, p := range r.PausedKeys {
		g.Note("paused: key %s %s", p.Name, p.Reason)
	}
	for _, p := range r.PodsWithPausedKeys {
		g.Note("may still sign: pod %s/%s (UID %s), with %s",
			p.Namespace, p.Pod, p.PodUID, format.Plural(p.Keys, "paused key"))
	}
	for _, pubkey := range r.DiscardedImports {
		g.Note("discarded: the import of key %s", pubkey)
	}
	for _, pubkey := range r.DiscardedAccountSeeds {
		g.Note("discarded: the post-quantum key of key %s; import it again, with its newest history", pubkey)
	}
	for _, pubkey := range r.ErasedKeys {
		g.Note("%s", staysErased(pubkey))
	}
}

func disputeNotes(g *kit.Grid, r wire.Restore) {
	for _, d := range r.Disputes {
		g.Note("disputed: %s %s", d.Kind, d.Name)
		for _, line := range d.Details {
			g.Note("      %s", line)
		}
	}
	for _, pool := range slices.Sorted(maps.Keys(r.FeeRecipients)) {
		g.Note("fee recipient of pool %s: "+
			"%s (from the backup; if you changed it since, apply the pool before you confirm)",
			pool, cmp.Or(r.FeeRecipients[pool], "none"))
	}
}

func paymentNotes(g *kit.Grid, r wire.Restore) {
	if !r.Open && !r.DepositsStopped {
		return // No funding account is stopped, as when there is none, so no payment is held.
	}
	for _, reason := range r.HoldReasons {
		g.Note("payments are held: %s", reason)
	}
	for _, order := range r.UnpaidOrders {
		g.Note("would pay: %s", order)
	}
	if !r.Open && len(r.HoldReasons) > 0 && len(r.UnpaidOrders) == 0 {
		g.Note("would pay: nothing until a pod asks for more keys")
	}
}

// restoreStep is something that the operator has to do after a restore.
type restoreStep struct {
	needed          bool
	command, reason string
}

func confirmationStep(r wire.Restore) restoreStep {
	if r.Unused.Validators {
		return restoreStep{r.Open, "keysteward restore confirm", "first stop the lost cluster"}
	}
	confirm := "keysteward restore confirm --validators-stopped --wait"
	stop := "first stop the lost cluster. Also stop every validator with a keystore that keysteward assignments " +
		"does not list for its pod. Pods of the remote signer and of shared pools keep running"
	if r.FeeRecipientsDiffer {
		confirm += " --keep-fee-recipients"
		stop += ". For the backup's fee recipients, as after an attack, replace --keep-fee-recipients with --revert-fee-recipients"
	}
	return restoreStep{r.Open, confirm, stop}
}

// stepsAfter lists the steps after a restore, in the order that gets validators signing again
// soonest.
func stepsAfter(r wire.Restore) []restoreStep {
	held := !r.Open && r.DepositsStopped && len(r.HoldReasons) > 0
	disputed := func(kind string) bool {
		return slices.ContainsFunc(r.Disputes, func(d wire.RestoreChange) bool { return d.Kind == kind })
	}
	return []restoreStep{
		{
			disputed(wire.RestoredKEK), "keysteward seal status",
			"if the disputed key-encryption key is still listed, " +
				"run keysteward seal add ID for a key that all members have; the leader then removes the disputed key",
		},
		{
			r.SuspendedTokens > 0, "keysteward tokens confirm --all",
			format.Plural(r.SuspendedTokens, "token") +
				" suspended: first revoke any token that you had revoked after the backup",
		},
		{
			r.Open && len(r.DiscardedImports) > 0, "keysteward keys import FOLDER",
			"before you confirm the restore, import the discarded keys that you still need; otherwise their pods " +
				"trigger deposits for new keys. A key that an operator had retired can return without a " +
				"keystore, by keysteward keys unretire",
		},
		{
			r.Open && r.ListedPods > 0, "keysteward assignments",
			"run keysteward release --confirm-stopped for each pod that no longer exists; otherwise its keys stay " +
				"blocked, and other pods trigger deposits for new keys",
		},
		{
			len(r.UnorderedFeeRecipients) > 0, "keysteward apply -f FILE",
			"choose the fee recipient of pool " + strings.Join(r.UnorderedFeeRecipients, ", ") +
				" before you confirm: the cluster cannot tell which of the two addresses above is newer",
		},
		confirmationStep(r),
		{
			!r.Open && (disputed(wire.RestoredPool) || disputed(wire.RestoredCloud)), "keysteward apply -f FILE",
			"apply your current file for each disputed pool and cloud. If a cloud should stay terminated, run " +
				"keysteward clouds terminate, or keysteward clouds delete if you have terminated it yourself. " +
				"Run keysteward restore accept NAME… only if the restore is meant to undo your changes",
		},
		{
			!r.Open && disputed(wire.RestoredToken), "keysteward tokens revoke ID…",
			"revoke the disputed tokens. Run keysteward tokens confirm ID only if the restore is meant to bring " +
				"that token back",
		},
		{
			!r.Open && r.SuspendedClouds > 0 && !r.Unused.Clouds, "keysteward apply -f FILE",
			format.Plural(r.SuspendedClouds, "logical cloud") + " with suspended identities, listed by keysteward " +
				"clouds users list: apply each cloud's file again, without the people who were removed after " +
				"the backup",
		},
		{
			r.UnplacedKeys > 0, "keysteward keys move PUBLICKEY… --pool NAME",
			format.Plural(r.UnplacedKeys, "key") + " without a pool: keysteward keys list shows them",
		},
		{
			r.AdoptedKeys > r.ConfirmedAdoptedKeys, "keysteward keys confirm-stopped --all-adopted",
			format.Plural(r.AdoptedKeys-r.ConfirmedAdoptedKeys, "key") +
				" found on chain with deposits that the backup lacks: " +
				"first stop any validators that have their keystores",
		},
		{
			r.UnconfirmedImports > 0, "keysteward keys confirm-stopped --all-imported",
			format.Plural(r.UnconfirmedImports, "imported key") +
				" in quarantine: first stop any validators that have their keystores",
		},
		{
			!r.Open && len(r.PodsWithPausedKeys) > 0, "keysteward resume PUBLICKEY… --confirm-stopped",
			"first permanently stop each pod that may still sign, or its validators will be slashed. Then " +
				"resume its paused keys. Skip any key that is also paused for another reason, because it " +
				"may run elsewhere too",
		},
		{
			!r.Open && len(r.PausedKeys) > 0, "keysteward keys retire PUBLICKEY --force --reason TEXT",
			"retire each paused key that keeps running elsewhere; " +
				"to use a key here instead, stop it there and run keysteward resume PUBLICKEY --confirm-stopped",
		},
		{
			held, "keysteward pools list",
			"pools are as in the backup: reapply your later changes, especially withdrawal addresses, payers and sizes",
		},
		{
			held, "keysteward assignments",
			"release each pod that no longer exists, and import any missing keys; " +
				"otherwise other pods cause deposits for new keys",
		},
		{
			held, "keysteward deposits resume",
			"wait until your pods have requested their keys, and resume only if you want every deposit that is " +
				"listed at that point. This command also resumes deposits that were stopped for any other " +
				"reason, so first read keysteward status",
		},
		{
			!r.Open && r.DepositsStopped && !held, "keysteward deposits resume",
			"deposits are stopped: first read the reason in keysteward status",
		},
		{
			!r.Open && r.ListedPods > 0, "keysteward assignments",
			format.Plural(r.ListedPods, "pod") +
				" with keystores in quarantine: after the quarantine has ended, restart each pod so that it " +
				"requests its keys again",
		},
	}
}

func printSteps(g *kit.Grid, steps []restoreStep) {
	label := "next"
	for _, s := range steps {
		if s.needed {
			g.Note("%s: %s", label, s.command)
			g.Note("      (%s)", s.reason)
			label = "then"
		}
	}
	if label == "next" {
		g.Note("nothing is left to do")
	}
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return "an unknown time"
	}
	return t.UTC().Format(time.RFC3339)
}
