package overview

import (
	"iter"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// Unused returns the products of which the page and the command line say nothing, because the
// cluster does not use them.
func (s *Service) Unused(view *fsm.View) wire.Unused {
	// A node that has not received the cluster's state yet cannot know what is in use.
	hasState := view.Meta().GetClusterId() != ""
	return wire.Unused{
		Validators: hasState && s.cfg.Network == "" && !hasValidatorData(view),
		Clouds:     s.cfg.WithoutClouds,
	}
}

// cloudsAreOff rules out the items about clouds, whose state nothing updates and no command can
// change. Items about validators always stay.
func cloudsAreOff(f *causeFacts) bool { return f.unused.Clouds }

func hasValidatorData(view *fsm.View) bool {
	hasNetwork := view.Meta().GetNetwork() != nil || hasAny(view.Accounts())
	hasKeys := view.Secret(fsm.SecretSeed) != nil || hasAny(view.Keys(nil))
	wantsKeys := hasAny(view.Pools()) || hasAny(view.Requests())
	// Their keystores may still sign.
	hadKeys := len(view.Meta().GetRestore().GetFirstDiscardedImports()) > 0
	return hasNetwork || hasKeys || wantsKeys || hadKeys
}

func hasAny[T any](list iter.Seq[T]) bool {
	for range list {
		return true
	}
	return false
}
