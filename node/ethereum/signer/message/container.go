package message

import (
	"math/bits"

	"github.com/keysteward/keysteward/node/ethereum/validator/ssz"
)

// maxFields is the number of fields of the largest container, ExecutionPayload.
const maxFields = 19

type field struct {
	name   string
	schema schema
}

// container is an SSZ container, which is an object in JSON. Unknown members of the object are
// ignored.
type container []field

func (c container) read(r *reader) ([32]byte, *Error) {
	var roots [maxFields][32]byte
	if err := c.required(r, &roots); err != nil {
		return [32]byte{}, err
	}
	return ssz.Container(roots[:len(c)]...), nil
}

// required reads the object and fails if a field is missing.
func (c container) required(r *reader, roots *[maxFields][32]byte) *Error {
	missing, err := c.fields(r, roots)
	if err == nil && missing != 0 {
		err = malformed("missing").withField(c[bits.TrailingZeros32(missing)].name)
	}
	return err
}

// fields reads the object and stores the root of each field in the container's order. It returns a
// bit mask of the missing fields. A field that is null counts as missing.
func (c container) fields(r *reader, roots *[maxFields][32]byte) (missing uint32, err *Error) {
	missing = 1<<len(c) - 1
	seen := uint32(0)
	for name, err := range r.members() {
		if err != nil {
			return 0, err
		}
		i := c.index(name)
		switch {
		case i >= 0 && seen>>i&1 == 1:
			err = malformed("duplicate").withField(c[i].name)
		case r.peek() == 'n':
			err = r.skip()
		case i < 0:
			r.ignored++
			err = r.skip()
		default:
			missing ^= 1 << i
			roots[i], err = c[i].schema.read(r)
			if err != nil {
				err = err.withField(c[i].name)
			}
		}
		if err != nil {
			return 0, err
		}
		if i >= 0 {
			seen |= 1 << i
		}
	}
	return missing, nil
}

func (c container) index(name []byte) int {
	for i := range c {
		if c[i].name == string(name) {
			return i
		}
	}
	return -1
}

// progressive is a progressive SSZ container (EIP-7495) in which all fields are active.
type progressive container

func (p progressive) read(r *reader) ([32]byte, *Error) {
	var roots [maxFields][32]byte
	ignored := r.ignored
	if err := container(p).required(r, &roots); err != nil {
		return [32]byte{}, err
	}
	if r.ignored > ignored {
		// Later forks extend such containers.
		r.doubt = "the message has fields that this version does not know"
	}
	tree := ssz.NewProgressiveTree()
	for _, root := range roots[:len(p)] {
		tree.Add(root)
	}
	return ssz.Pair(tree.Root(), ssz.Uint64(1<<len(p)-1)), nil
}

// record is the schema of a JSON object that is not hashed as a whole. Its root is the root of one
// value inside the object. That value is saved in reader.saved while the object is read, and
// rootField is its index there.
type record struct {
	container container
	rootField savedField
}

func (c record) read(r *reader) ([32]byte, *Error) {
	var roots [maxFields][32]byte
	err := c.container.required(r, &roots)
	return r.saved[c.rootField], err
}

// choice is an object whose schema depends on its members. The function receives the members that
// are not null, and returns the schema.
type choice func(members map[string][]byte) schema

func (c choice) read(r *reader) ([32]byte, *Error) {
	r.peek()
	start := r.offset
	members := make(map[string][]byte)
	for name, err := range r.members() {
		var value []byte
		if err == nil {
			value, err = r.value()
		}
		if err != nil {
			return [32]byte{}, err
		}
		if string(value) != "null" {
			members[string(name)] = value
		}
	}
	r.offset = start
	return c(members).read(r)
}

// doubtful is a schema that may not be the message's, for example because the message names an
// unknown fork. Such a message is signed only if the request states the same signing root.
type doubtful struct {
	schema schema
	why    string
}

func (d doubtful) read(r *reader) ([32]byte, *Error) {
	root, err := d.schema.read(r)
	if err != nil {
		err.Detail += ", and " + d.why
	}
	r.doubt = d.why
	return root, err
}

// byPreset is a type whose size depends on the network's preset.
type byPreset struct{ mainnet, minimal schema }

func (p byPreset) read(r *reader) ([32]byte, *Error) {
	if r.minimal {
		return p.minimal.read(r)
	}
	return p.mainnet.read(r)
}

// saveAs reads a basic value and also stores its root in reader.saved, for use after the request is
// read.
type saveAs struct {
	schema schema
	as     savedField
}

func (k saveAs) read(r *reader) ([32]byte, *Error) {
	root, err := k.schema.read(r)
	r.saved[k.as] = root
	return root, err
}

// savedField identifies a value that the reader saves while it hashes a request, such as the slot.
// It is an index into reader.saved.
type savedField int

const (
	slot savedField = iota
	epoch
	sourceEpoch
	sourceRoot
	targetEpoch
	targetRoot
	blockRoot
	previousVersion
	currentVersion
	forkEpoch
	genesisValidatorsRoot
	feeRecipient
	savedFieldCount
)
