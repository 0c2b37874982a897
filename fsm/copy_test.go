package fsm

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// copyCase calls one function that copies a message field by field.
type copyCase struct {
	// run returns a message with every field set, and its copy.
	run func() (original, copied proto.Message)
	// drops has the fields that the copy must leave empty. It must keep all others.
	drops []string
}

// copyCases has a case for each function that copies a message by hand, by the function's name.
var copyCases = map[string]copyCase{
	"copyAllocation": copying(copyAllocation),
	"copyDeposit":    copying(copyDeposit),
	"copyKey":        copying(copyKey),
	"copyNetwork":    copying(copyNetwork),
	"copyPool":       copying(copyPool),
	"copyRequest":    copying(copyRequest),
	"copySeal":       copying(copySeal),
	// A history is copied in order to change it, and source_bound is valid only for an unchanged
	// one.
	"copyHistory": copying(copyHistory, "source_bound"),
	// The old audit format has neither field.
	"plainCaller": copying(plainCaller, "method", "credential"),

	"copyCloud": {run: func() (original, copied proto.Message) {
		cloud := filled(&fsmpb.LogicalCloud{})
		row := filled(&fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: cloud}})
		next, _ := copyCloud(row)
		return row, next
	}},
	"copyMeta": {run: func() (original, copied proto.Message) {
		meta := filled(&fsmpb.Meta{})
		meta.ProtoReflect().SetUnknown([]byte{0xf8, 0x7f, 1})
		return meta, copyMeta(meta)
	}},
	"dropSignedBytes": copying(func(a *fsmpb.Attempt) *fsmpb.Attempt {
		attempts := []*fsmpb.Attempt{a}
		dropSignedBytes(attempts)
		return attempts[0]
	}, "raw", "head_block", "final_block"),
	"planWithRevision": copying(func(p *fsmpb.CloudPlan) *fsmpb.CloudPlan {
		return planWithRevision(p, p.GetRevision())
	}),
	"storeReencryptedSecret": {run: func() (original, copied proto.Message) {
		seed := filled(&fsmpb.Secret{})
		seed.Name = SecretSeed
		w := beginEntry(New().store.Load().db, 1, 1)
		defer w.abort()
		mustInsert(w.txn, tableSecrets, seed)
		sum := sha256.Sum256(seed.GetSealed())
		same := &fsmpb.Resealed{Secret: SecretSeed, OldSha256: sum[:], Sealed: seed.GetSealed()}
		if !w.seal().storeReencryptedSecret(same) {
			panic("the seed was not stored again")
		}
		return seed, w.seal().secret(SecretSeed)
	}},
}

func copying[T any, M interface {
	*T
	proto.Message
}](copyOf func(M) M, drops ...string) copyCase {
	run := func() (original, copied proto.Message) {
		message := filled(M(new(T)))
		return message, copyOf(message)
	}
	return copyCase{run: run, drops: drops}
}

func TestCopyFunctionsCopyEveryField(t *testing.T) {
	t.Parallel()
	for name, c := range copyCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			original, copied := c.run()
			require.Empty(t, emptyFields(original), "the test has to fill every field")
			require.ElementsMatch(t, c.drops, emptyFields(copied), "the fields that the copy lacks")
			want := proto.Clone(original)
			fields := want.ProtoReflect().Descriptor().Fields()
			for _, field := range c.drops {
				want.ProtoReflect().Clear(fields.ByName(protoreflect.Name(field)))
			}
			require.True(t, proto.Equal(want, copied), "%v\n%v", want, copied)
		})
	}
}

func TestCopyFunctionsShareNoSlice(t *testing.T) {
	t.Parallel()
	request := &fsmpb.Request{Reserved: pubkeys(0, 2)}
	copyRequest(request).Reserved[0] = nil
	require.Equal(t, pubkeys(0, 2), request.GetReserved())
	allocation := &fsmpb.Allocation{Keys: pubkeys(0, 2)}
	copyAllocation(allocation).Keys[0] = nil
	require.Equal(t, pubkeys(0, 2), allocation.GetKeys())
	deposit := &fsmpb.Deposit{Attempts: []*fsmpb.Attempt{{Nonce: 1}}, Losses: []*fsmpb.Loss{{Nonce: 2}}}
	c := copyDeposit(deposit)
	c.Attempts[0] = nil
	c.Losses[0] = nil
	require.NotNil(t, deposit.GetAttempts()[0])
	require.NotNil(t, deposit.GetLosses()[0])
	meta := &fsmpb.Meta{}
	fillMessage(meta.ProtoReflect())
	before := proto.CloneOf(meta)
	m := copyMeta(meta)
	m.KeyCounts[0]++
	m.DepositCounts[0]++
	m.Seal.Revision++
	m.Seal.Versions[0].Uses++
	require.True(t, proto.Equal(before, meta))
}

func filled[M proto.Message](m M) M {
	fillMessage(m.ProtoReflect())
	return m
}

// fillMessage sets every field, to find fields that a copy lacks. Of a oneof it sets the first
// field, unless one is already set.
func fillMessage(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.ContainingOneof() != nil && m.WhichOneof(f.ContainingOneof()) != nil {
			continue
		}
		if f.IsMap() {
			entries := m.Mutable(f).Map()
			key := protoreflect.ValueOfString(string(f.Name())).MapKey()
			entries.Set(key, fillValue(f.MapValue(), entries.NewValue()))
			continue
		}
		if f.IsList() {
			list := m.Mutable(f).List()
			for range 2 {
				list.Append(fillValue(f, list.NewElement()))
			}
			continue
		}
		m.Set(f, fillValue(f, m.NewField(f)))
	}
}

func fillValue(f protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
	n := uint64(f.Number()) + 1
	switch f.Kind() {
	case protoreflect.MessageKind:
		fillMessage(empty.Message())
		return empty
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(1)
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	case protoreflect.Uint64Kind:
		return protoreflect.ValueOfUint64(n)
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(int64(n))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(string(f.Name()))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(f.Name()))
	default:
		panic("a field of a kind that is new here: " + f.Kind().String())
	}
}

// emptyFields returns the paths of the fields that are not set, also in nested messages. One field
// of a oneof is enough.
func emptyFields(m proto.Message) (paths []string) {
	message := m.ProtoReflect()
	fields := message.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !message.Has(f) {
			if oneof := f.ContainingOneof(); oneof == nil || message.WhichOneof(oneof) == nil {
				paths = append(paths, string(f.Name()))
			}
			continue
		}
		if nested, ok := message.Get(f).Interface().(protoreflect.Message); ok {
			for _, path := range emptyFields(nested.Interface()) {
				paths = append(paths, string(f.Name())+"."+path)
			}
		}
	}
	return paths
}
