package clouds

import (
	"unicode/utf8"

	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the maximum lengths of metadata fields, in characters.
const (
	maxObjectName  = 128
	maxDescription = 1024
	maxUserData    = 512
)

const objectNameHint = "expected 1 to 128 of A-Z a-z 0-9 - _ . starting and ending with a letter or digit"

// readMetadata reads the metadata of an object; the name is required.
func readMetadata(o *jsonbody.Object) *fsmpb.Metadata {
	m := &fsmpb.Metadata{
		Name:        o.Text("name"),
		Description: o.Text("description"),
		UserData1:   o.Text("userData1"),
		UserData2:   o.Text("userData2"),
	}
	_ = o.Finish(true)
	checkName(o, "name", m.GetName())
	checkLength := func(field, text string, maxLength int) {
		if n := utf8.RuneCountInString(text); n > maxLength {
			o.Fail(field, "%d characters: expected at most %d", n, maxLength)
		}
	}
	checkLength("description", m.GetDescription(), maxDescription)
	checkLength("userData1", m.GetUserData1(), maxUserData)
	checkLength("userData2", m.GetUserData2(), maxUserData)
	return m
}

// checkName rejects invalid object names.
func checkName(o *jsonbody.Object, field, name string) {
	switch {
	case name == "":
		o.Fail(field, "required: %s", objectNameHint)
	case !naming.Object.MatchString(name):
		o.Fail(field, "invalid name %s: %s", problem.Quote(name), objectNameHint)
	}
}

func metadataOf(m *fsmpb.Metadata) wire.ObjectMetadata {
	return wire.ObjectMetadata{
		Name: m.GetName(), Description: m.GetDescription(), UserData1: m.GetUserData1(), UserData2: m.GetUserData2(),
	}
}
