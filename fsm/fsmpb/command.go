// Package fsmpb has the commands of the Raft log and the records of snapshots. Most of it is
// generated from fsm.proto.
package fsmpb

import "google.golang.org/protobuf/proto"

// Body is a message that can be the body of a [Command], such as [Allocate]. No other message
// implements it.
type Body interface {
	proto.Message
	asField() isCommand_Body
}

// NewCommand returns a command with this body. The node that proposes it adds the version, the
// session and the time.
func NewCommand(body Body) *Command {
	return &Command{Body: BodyOf(body)}
}

// BodyOf returns the value for [Command.Body], for a command that also sets other fields.
func BodyOf(body Body) isCommand_Body {
	return body.asField()
}

// ControllerCaller returns the value for [Command.Caller] in the commands of the named controller.
// Audit records call the role of a controller "duty".
func ControllerCaller(name string) *Caller {
	return &Caller{Name: name, Role: "duty"}
}
