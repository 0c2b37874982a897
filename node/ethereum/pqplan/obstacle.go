package pqplan

import (
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Obstacle is a reason why a key is not in a plan. Each exists once, so pointers can be compared.
type Obstacle struct {
	// Code is part of the API.
	Code string
	// Text says what is the case, and Action what to do. Both are sentences.
	Text, Action string
}

// These are the obstacles.
var (
	BLSCredentials = &Obstacle{
		"bls-credentials",
		"The withdrawal credentials are BLS credentials (0x00), so Izar exits the validator and locks its stake.",
		"Change them to an address of the owner, with the mnemonic that made them, and plan again.",
	}
	InDepositQueue = &Obstacle{
		"deposit-queue",
		"The deposit is still in the beacon chain's queue, and only a validator can register.",
		"Plan again when it has left the queue. Izar returns deposits that are still queued.",
	}
	NotSeen = &Obstacle{
		"not-seen",
		"The beacon node has not shown the validator yet. Its deposit may still be in the queue.",
		"Plan again when keysteward keys list shows a validator index. The cluster checks once in each epoch.",
	}
	Exiting = &Obstacle{
		"exiting",
		"The validator is exiting, or the cluster has requested that, and the chain ignores requests after an exit.",
		"Keep it running until its key is retired. It needs no post-quantum key.",
	}
	Slashed = &Obstacle{
		"slashed",
		"The validator is slashed, and the chain ignores its requests.",
		"Nothing is needed: what remains of its stake is paid out.",
	}
	Exported = &Obstacle{
		"exported",
		"The key was exported, so this cluster does not sign with it.",
		"Register it where it runs now, or import it again and plan again. Otherwise Izar exits it.",
	}
	Retired = &Obstacle{
		"retired",
		"The key is retired, although its validator has not exited.",
		"To keep the validator, return the key with keysteward keys unretire, and plan again. Otherwise Izar exits it.",
	}
	Foreign = &Obstacle{
		"foreign",
		"The validator has other withdrawal credentials than this cluster deposited for.",
		"Nothing is needed: only its owner can register it.",
	}
	Exited    = &Obstacle{"exited", "The validator has exited.", "Nothing is needed."}
	NoDeposit = &Obstacle{"no-deposit", "The key has no deposit, so it is no validator.", "Nothing is needed."}
)

// Obstacles lists the obstacles, the most urgent first.
var Obstacles = []*Obstacle{
	BLSCredentials, InDepositQueue, NotSeen, Exported, Retired, Exiting, Slashed, Foreign, Exited, NoDeposit,
}

// obstacleOnChain returns why the validator's status excludes it for good, or nil.
func obstacleOnChain(k *fsmpb.Key) *Obstacle {
	switch status, reason := k.GetValidatorStatus(), k.GetRetiredReason(); {
	case strings.HasSuffix(status, "_slashed"), reason == fsm.RetiredSlashed:
		return Slashed
	case strings.HasPrefix(status, "exited_"), strings.HasPrefix(status, "withdrawal_"), fsm.IsEndingReason(reason):
		return Exited
	case status == "active_exiting":
		return Exiting
	}
	return nil
}

func obstacleOfRetired(k *fsmpb.Key) *Obstacle {
	switch {
	case k.GetRetiredReason() == fsm.RetiredExported:
		return Exported
	case k.GetRetiredReason() == fsm.RetiredForeign:
		return Foreign
	case k.GetValidatorStatus() == "":
		return NoDeposit
	}
	return Retired
}
