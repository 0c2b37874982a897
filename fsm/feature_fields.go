package fsm

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// An older program ignores a field that it does not know, and would therefore decide a command with
// that field differently. So fsm.proto declares the feature level of each new field and enum value,
// and this file finds the level that a command needs for them.

// leveledField is a field that needs a feature level, or whose content can need one.
type leveledField struct {
	field protoreflect.FieldDescriptor
	level uint32
	// values has the levels of an enum's values.
	values map[protoreflect.EnumNumber]uint32
	// inner has the leveled fields of a message.
	inner []leveledField
}

// commandFields lists only the fields that can need a level, so that checking a command with
// thousands of signatures does not visit each signature.
var commandFields = leveledFields((&fsmpb.Command{}).ProtoReflect().Descriptor())

func leveledFields(message protoreflect.MessageDescriptor) (found []leveledField) {
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		f := leveledField{field: field, level: declaredLevel(field)}
		content := field
		if field.IsMap() {
			content = field.MapValue()
		}
		if content.Message() != nil {
			f.inner = leveledFields(content.Message())
		}
		if content.Enum() != nil {
			f.values = leveledValues(content.Enum())
		}
		if f.level > baseLevel || len(f.inner) > 0 || len(f.values) > 0 {
			found = append(found, f)
		}
	}
	return found
}

func leveledValues(enum protoreflect.EnumDescriptor) map[protoreflect.EnumNumber]uint32 {
	levels := make(map[protoreflect.EnumNumber]uint32)
	for i := range enum.Values().Len() {
		value := enum.Values().Get(i)
		if level := declaredLevel(value); level > baseLevel {
			levels[value.Number()] = level
		}
	}
	return levels
}

// declaredLevel returns the level of a field or an enum value, or [baseLevel] if it declares none.
func declaredLevel(d protoreflect.Descriptor) uint32 {
	option := fsmpb.E_Level
	if _, isValue := d.(protoreflect.EnumValueDescriptor); isValue {
		option = fsmpb.E_ValueLevel
	}
	return proto.GetExtension(d.Options(), option).(uint32)
}

// fieldsLevel returns the highest level among the fields and enum values that a command sets, at
// any depth.
func fieldsLevel(c *fsmpb.Command) uint32 { return highestLevel(c.ProtoReflect(), commandFields) }

func highestLevel(m protoreflect.Message, fields []leveledField) (level uint32) {
	for _, f := range fields {
		if !m.Has(f.field) {
			continue
		}
		switch value := m.Get(f.field); {
		case f.field.IsList():
			for i := range value.List().Len() {
				level = max(level, f.levelOf(value.List().Get(i)))
			}
		case f.field.IsMap():
			for _, element := range value.Map().Range {
				level = max(level, f.levelOf(element))
			}
		default:
			level = max(level, f.levelOf(value))
		}
	}
	return level
}

// levelOf returns the level that one value of the field needs.
func (f leveledField) levelOf(value protoreflect.Value) uint32 {
	switch {
	case len(f.inner) > 0:
		return max(f.level, highestLevel(value.Message(), f.inner))
	case len(f.values) > 0:
		return max(f.level, f.values[value.Enum()])
	}
	return f.level
}
