package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// declaredSide returns the field's option (side) in fsm.proto.
func declaredSide(field protoreflect.FieldDescriptor) fsmpb.Side {
	return proto.GetExtension(field.Options(), fsmpb.E_Side).(fsmpb.Side)
}

// sideOf says which value of a field is safe if the backup and the discarded state disagree.
func sideOf(field protoreflect.FieldDescriptor) fsmpb.Side {
	side := declaredSide(field)
	if side == fsmpb.Side_SIDE_UNSPECIFIED {
		return fsmpb.Side_SIDE_NEITHER
	}
	return side
}

// differIn reports whether two messages of one type differ in a field of this side.
func differIn(s fsmpb.Side, a, b protoreflect.Message) bool {
	fields := a.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); !a.Get(f).Equal(b.Get(f)) && sideOf(f) == s {
			return true
		}
	}
	return false
}

// intersection returns the entries of a that b also has.
func intersection(a, b []string) (both []string) {
	for _, entry := range a {
		if slices.Contains(b, entry) {
			both = append(both, entry)
		}
	}
	return both
}

// wildcardIntersection is [intersection] for lists in which "*" stands for everything.
func wildcardIntersection(a, b []string) []string {
	switch {
	case slices.Contains(b, "*"):
		return a
	case slices.Contains(a, "*"):
		return b
	}
	return intersection(a, b)
}
