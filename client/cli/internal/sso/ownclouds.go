package sso

import (
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
)

// RequireClouds tells a person whom no cloud names what to ask for.
func RequireClouds(own wire.OwnClouds) error {
	switch {
	case len(own.Clouds) > 0:
		return nil
	case own.Email == "":
		return fmt.Errorf("no logical cloud names you, and your account has no verified email address: ask %s to add your subject %q to one",
			own.Contact, own.Subject)
	}
	return fmt.Errorf("no logical cloud names you yet: ask %s to add your address %s to one", own.Contact, own.Email)
}
