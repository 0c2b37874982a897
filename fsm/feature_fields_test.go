package fsm

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const releasedFieldsFile = "testdata/released-fields.txt"

// declarations returns the declared level of every field and enum value that a message can contain,
// by name and number. The kinds of commands are left out, because commands.go has their levels.
func declarations(message protoreflect.MessageDescriptor, levels map[string]uint32) map[string]uint32 {
	note := func(d protoreflect.Descriptor, number int32) {
		name := strings.TrimPrefix(string(d.FullName()), "keysteward.fsm.v1.")
		levels[fmt.Sprintf("%s=%d", name, number)] = declaredLevel(d)
	}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		isBody := message.Name() == "Command" && field.ContainingOneof() == message.Oneofs().ByName("body")
		if !isBody && !message.IsMapEntry() {
			note(field, int32(field.Number()))
		}
		if field.Message() != nil {
			declarations(field.Message(), levels)
		}
		if enum := field.Enum(); enum != nil {
			for j := range enum.Values().Len() {
				note(enum.Values().Get(j), int32(enum.Values().Get(j).Number()))
			}
		}
	}
	return levels
}

// misdeclared lists the released fields that have changed, and the new ones that lack an unreleased
// level. It logs the other new ones, for the next release.
func misdeclared(t *testing.T, file protoreflect.FileDescriptor) (wrong []string) {
	t.Helper()
	text, err := os.ReadFile(releasedFieldsFile)
	require.NoError(t, err)
	levels := declarations(file.Messages().ByName("Command"), map[string]uint32{})
	unreleased := uint32(FeatureLevel)
	for line := range strings.Lines(string(text)) {
		var name string
		var released uint32
		_, err := fmt.Sscan(line, &name, &released)
		require.NoError(t, err, line)
		if level, exists := levels[name]; !exists || level != released {
			wrong = append(wrong, fmt.Sprintf("%s was released with level %d", name, released))
		}
		unreleased = max(unreleased, released+1)
		delete(levels, name)
	}
	takesNewFields := unreleased == FeatureLevel
	for name, level := range levels {
		if takesNewFields && level == FeatureLevel {
			fmt.Fprintln(t.Output(), name, level)
			continue
		}
		wrong = append(wrong, fmt.Sprint(name, " ", level))
	}
	slices.Sort(wrong)
	return wrong
}

func TestEveryNewFieldDeclaresItsLevel(t *testing.T) {
	t.Parallel()
	if wrong := misdeclared(t, fsmpb.File_fsm_fsmpb_fsm_proto); len(wrong) > 0 {
		t.Fatalf("declare [(level) = %d] or [(value_level) = %[1]d] in fsm.proto, or "+
			"begin the next level if that one is released; add to %s only what a release has:\n%s",
			FeatureLevel, releasedFieldsFile, strings.Join(wrong, "\n"))
	}
}

func TestFieldWithoutAFeatureLevelIsDetected(t *testing.T) {
	t.Parallel()
	source := protodesc.ToFileDescriptorProto(fsmpb.File_fsm_fsmpb_fsm_proto)
	target := source.GetMessageType()[(&fsmpb.PauseTarget{}).ProtoReflect().Descriptor().Index()]
	target.Field = append(target.Field, &descriptorpb.FieldDescriptorProto{
		Name: new("zone"), Number: new(int32(99)), Type: descriptorpb.FieldDescriptorProto_TYPE_STRING.Enum(),
	})
	scope := target.GetEnumType()[0]
	scope.Value = append(scope.Value, &descriptorpb.EnumValueDescriptorProto{
		Name:   new("SCOPE_ZONE"),
		Number: new(int32(99)),
	})
	file, err := protodesc.NewFile(source, protoregistry.GlobalFiles)
	require.NoError(t, err)
	require.Equal(t, []string{"PauseTarget.SCOPE_ZONE=99 0", "PauseTarget.zone=99 0"}, misdeclared(t, file))
}

func TestFieldsNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	rejected := &fsmpb.CertificateObservation{Kind: fsmpb.CertificateObservation_KIND_REJECTED}
	for level, body := range map[uint32]proto.Message{
		ExportLevel:    &fsmpb.ObserveCertificates{Observations: []*fsmpb.CertificateObservation{{}, rejected}},
		PoolLevel:      &fsmpb.CreateToken{Token: &fsmpb.Token{Pools: []string{"a"}}},
		SafeguardLevel: &fsmpb.ResumeSigning{Targets: targets(AllTarget(), PodInPoolTarget(testPod("a", "1"), "a"))},
		HoldLevel:      &fsmpb.ConfirmRestore{HoldDeposits: true},
	} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			below := newReplicaAt(t, level-1)
			require.ErrorIs(t, below.View().Accepts(command(1, 1, body)), Refused(FeatureRefused), "%v", body)
			require.NoError(t, newReplicaAt(t, level).View().Accepts(command(1, 1, body)), "%v", body)
			if level >= SafeguardLevel {
				below.refused(FeatureRefused, body)
			}
		})
	}
}
