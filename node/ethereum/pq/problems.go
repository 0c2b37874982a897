package pq

// Problem is a reason why a validator's stake may not get through Izar as intended. Each exists
// once, so pointers can be compared.
type Problem struct {
	// Code is part of the API.
	Code string
	// Text says what is wrong, and Action what to do. Both are worded like parts of an error.
	Text, Action string
}

// These are the problems.
var (
	BLSCredentials = &Problem{
		Code: "bls-credentials",
		Text: "the validator has BLS withdrawal credentials (0x00), so Izar exits it and locks its stake",
		Action: "change the credentials to an address of its owner, with the mnemonic that made them, " +
			"and then plan again",
	}
	NotOnChain = &Problem{
		Code:   "not-on-chain",
		Text:   "no beacon node has shown the validator yet",
		Action: "wait until its deposit has left the queue, and check that the servers have a beacon node",
	}
	RequestIgnored = &Problem{
		Code:   "ignored",
		Text:   "the request has had no effect",
		Action: "remove the cause, and run keysteward pq register with the plan again",
	}
	ReplacementIgnored = &Problem{
		Code:   "replacement-ignored",
		Text:   "a later request has had no effect, so the earlier one still counts",
		Action: "if you want the later one, remove the cause and send it again",
	}
	KeyMissing = &Problem{
		Code: "key-missing",
		Text: "the cluster lacks the post-quantum key of the request",
		Action: "import its keystore with keysteward keys import; if it is from this cluster's mnemonic, " +
			"run keysteward pq plan and pq build again",
	}
	VRFRootDiffers = &Problem{
		Code:   "vrf-root-differs",
		Text:   "the request has the cluster's key with another VRF root, so the validator could never propose",
		Action: "find out who changed the request, and " + replaceAdvice,
	}
	OtherOwner = &Problem{
		Code: "other-owner",
		Text: "the stake would go to a validator with another withdrawal address or pool",
		Action: "if keys were moved by mistake, move them back; otherwise ask the owner, " +
			"whose withdrawal key may be stolen, and " + replaceAdvice,
	}
	TargetEnded = &Problem{
		Code:   "target-ended",
		Text:   "the target is exiting, slashed or unknown, so the stake would be paid out",
		Action: replaceAdvice,
	}
	TargetRetired = &Problem{
		Code:   "target-retired",
		Text:   "the target's key is retired or exported, so the cluster would not sign for the stake",
		Action: "bring the target back if it runs nowhere else, export its sources too, or " + replaceAdvice,
	}
	TargetUnregistered = &Problem{
		Code:   "target-unregistered",
		Text:   "the target has no registered key, so the stake would be paid out",
		Action: "register a key for the target, or " + replaceAdvice,
	}
	ThresholdTooLow = &Problem{
		Code:   "threshold-too-low",
		Text:   "the target's sweep threshold is below the sum, so the rest would be paid out",
		Action: replaceAdvice,
	}
)

const replaceAdvice = "replace the request with keysteward pq plan, pq build and pq register --replace"
