// Package restoreadvice has the advice about a restore, with commands that the command line accepts.
package restoreadvice

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

const maxNamedPools = 5

// Undecided explains why a confirmation is refused while the pools' fee recipients are disputed.
// The command for each choice repeats the options of the refused confirmation.
func Undecided(pools []string, refused wire.RestoreWord) string {
	names := strings.Join(pools[:min(len(pools), maxNamedPools)], ", ")
	if more := len(pools) - maxNamedPools; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	command := "keysteward restore confirm --validators-stopped --wait"
	if refused.NoDeposits {
		command += " --no-deposits-made"
	}
	if refused.WithoutChainCheck {
		command += " --without-chain-check"
	}
	return fmt.Sprintf(
		"the fee recipient of pool %s is disputed: compare the addresses in keysteward restore status. Then run \"%s --keep-fee-recipients\" for those from before the restore, or \"%[2]s --revert-fee-recipients\" for the backup's. To choose for one pool, apply its file first",
		names,
		command,
	)
}

// DisputedCloud names the two ways to end the dispute of a logical cloud.
func DisputedCloud(project, cloud string) string {
	return fmt.Sprintf(
		"logical cloud %s/%s is disputed since a restore, which has withheld some of the backup's rights. "+
			"To keep your later changes, run keysteward apply with the cloud's present file. "+
			"To bring back the backup's rights, run keysteward restore accept %[1]s/%[2]s",
		project,
		cloud,
	)
}

// TerminatedSince is a detail of the dispute about a cloud that an operator has terminated after
// the restore.
const TerminatedSince = "was terminated after the restore: accepting it by name instantiates it again, " +
	"and clouds delete ends the dispute without that"
