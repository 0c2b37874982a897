package message

// Message is what a signing request asks to sign.
type Message struct {
	Type Type
	// Root is the signing root, computed from the payload.
	Root [32]byte
	// HasFork is false for message types that are valid in every fork. GenesisValidatorsRoot is
	// zero for those types.
	HasFork               bool
	GenesisValidatorsRoot [32]byte
	// ForkVersion is the fork version with which Root was computed. Epoch is the message's epoch,
	// which determines that version. Both are set only if HasFork is true.
	ForkVersion [4]byte
	Epoch       uint64
	// Slot is 0 for messages without a slot.
	Slot uint64
	// FeeRecipient is set only for validator registrations, proposer preferences and execution
	// payload envelopes.
	FeeRecipient *[20]byte
	// Block is set for BLOCK and BLOCK_V2.
	Block *Block
	// Attestation is set for ATTESTATION.
	Attestation *Attestation
}

// Block has what the slashing rules need to know of a block.
type Block struct{ Slot uint64 }

// Attestation has the slot of an attestation, and the epochs and roots of its checkpoints.
type Attestation struct {
	Slot, Source, Target   uint64
	SourceRoot, TargetRoot [32]byte
}

// Network has the chain parameters that are needed to compute signing roots.
type Network struct {
	// GenesisForkVersion is used to sign the message types that are valid in every fork.
	GenesisForkVersion [4]byte
	// SlotsPerEpoch converts a slot to its epoch, which determines the fork. It must not be 0.
	SlotsPerEpoch uint64
	// Minimal selects the sizes of the minimal preset. Gnosis Chain uses the same sizes as mainnet.
	Minimal bool
}

// Parse reads the body of a signing request. Errors are of type *Error.
func Parse(body []byte, network Network) (*Message, error) {
	message, err := parse(body, network)
	if err != nil {
		return nil, err
	}
	return message, nil
}

func parse(body []byte, network Network) (*Message, *Error) {
	name, err := typeOf(body)
	if err != nil {
		return nil, err
	}
	spec := specs[name].namedAsIn(body)
	message, err := spec.read(body, name, spec.schema, network)
	if err != nil && err.Kind == WrongRoot && spec.alternative != nil {
		if other, wrong := spec.read(body, name, spec.alternative, network); wrong == nil {
			message = other
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	return message, nil
}

// TypeOf returns the type of a request, even if the rest of the request is invalid. It returns ""
// if the type is missing or is not one that Parse accepts.
func TypeOf(body []byte) Type {
	name, _ := typeOf(body)
	return name
}

// typeOf scans the JSON object in body until it finds the field "type", and parses that field.
func typeOf(body []byte) (Type, *Error) {
	r := reader{data: body}
	for name, err := range r.members() {
		switch {
		case err != nil:
			return "", err
		case string(name) == "type":
			text, err := r.text()
			if err != nil {
				return "", err.withField("type")
			}
			return parseType(text)
		}
		if _, err := r.value(); err != nil {
			return "", err
		}
	}
	return "", malformed("missing").withField("type")
}
