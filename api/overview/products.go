package overview

import (
	"iter"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// Unused says which of the two products, validators and logical clouds, the cluster does not use.
// The web page and the command line hide those.
func (s *Service) Unused(view *fsm.View) wire.Unused {
	// A node that has not received the cluster's state yet cannot know what is in use.
	hasState := view.Meta().GetClusterId() != ""
	return wire.Unused{
		Validators: hasState && s.cfg.Network == "" && !hasValidatorData(view),
		Clouds:     s.cfg.WithoutClouds,
	}
}

// cloudsAreOff rules out the items about logical clouds while clouds are turned off, because then
// nothing updates their state and no command can change it. Items about validators are never ruled
// out in this way.
func cloudsAreOff(f *causeFacts) bool { return f.unused.Clouds }

func hasValidatorData(view *fsm.View) bool {
	hasNetwork := view.Meta().GetNetwork() != nil || hasAny(view.Accounts())
	hasKeys := view.Secret(fsm.SecretSeed) != nil || hasAny(view.Keys(nil))
	wantsKeys := hasAny(view.Pools()) || hasAny(view.Requests())
	// A restore may have discarded imported keys, whose keystores can still sign.
	hadKeys := len(view.Meta().GetRestore().GetFirstDiscardedImports()) > 0
	return hasNetwork || hasKeys || wantsKeys || hadKeys
}

func hasAny[T any](list iter.Seq[T]) bool {
	for range list {
		return true
	}
	return false
}
