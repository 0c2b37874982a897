package facts

import (
	"iter"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// UnusedProducts says which of the two products the cluster does not use.
func (s *Settings) UnusedProducts(view *fsm.View) wire.Unused {
	// A node that has not received the cluster's state yet cannot know what is in use.
	hasState := view.Meta().GetClusterId() != ""
	return wire.Unused{
		Validators: hasState && s.Network == "" && !hasValidatorData(view),
		Clouds:     s.WithoutClouds,
	}
}

func hasValidatorData(view *fsm.View) bool {
	hasNetwork := view.Meta().GetNetwork() != nil || HasAny(view.Accounts())
	hasKeys := view.Secret(fsm.SecretSeed) != nil || HasAny(view.Keys(nil))
	wantsKeys := HasAny(view.Pools()) || HasAny(view.Requests())
	// A restore may have discarded imported keys, whose keystores can still sign.
	hadKeys := len(view.Meta().GetRestore().GetFirstDiscardedImports()) > 0
	return hasNetwork || hasKeys || wantsKeys || hadKeys
}

// HasAny reports whether the list has an element.
func HasAny[T any](list iter.Seq[T]) bool {
	for range list {
		return true
	}
	return false
}
