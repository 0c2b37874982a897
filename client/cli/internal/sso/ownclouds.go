package sso

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// AfterJoining is the advice for a person who joined a team after signing in.
const AfterJoining = "if you have just joined a team, sign in again with keysteward login"

// RequireClouds returns an error if the person has no logical cloud. The error says whom to ask for
// access.
func RequireClouds(own wire.OwnClouds) error {
	switch {
	case len(own.Clouds) > 0:
		return nil
	case own.Email == "":
		return fmt.Errorf(
			"you are not a user of any logical cloud, and your account has no verified email address: "+
				"ask %s to add your subject %q to a cloud; %s",
			own.Contact, own.Subject, AfterJoining)
	}
	return fmt.Errorf("you are not a user of any logical cloud yet: ask %s to add your address %s to a cloud; %s",
		own.Contact, own.Email, AfterJoining)
}

// WarnOfOmittedGroups tells a person how to get a cloud that is missing because the session lacks
// some of the person's groups.
func WarnOfOmittedGroups(cmd *cobra.Command, own wire.OwnClouds) {
	if own.Incomplete {
		kit.Warn(cmd, "the identity provider did not supply your groups or your address, so no context was removed: "+
			"if a cloud is missing, run keysteward login again, and if that does not help, ask "+own.Contact)
	} else if own.OmittedGroups > 0 {
		kit.Warn(cmd, fmt.Sprintf("%d of your groups did not fit into your session: to get a missing cloud, "+
			"run keysteward login --prefer-cloud PROJECT/CLOUD", own.OmittedGroups))
	}
}
