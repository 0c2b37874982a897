package clouds

import (
	"iter"
	"math"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// controllerHandlers returns the handlers for a collection of EMCO controllers, which are
// microservices of the Edge Multi-Cluster Orchestrator. EMCO's setup files begin by registering
// such controllers. Keysteward stores them but never connects to them.
func controllerHandlers(collection string) objectHandlers[*fsmpb.Controller, wire.Controller] {
	return objectHandlers[*fsmpb.Controller, wire.Controller]{
		kindName: "controller", nameParam: "controller", putCreates: true,
		all: func(v *fsm.View, _ []string) iter.Seq[*fsmpb.Controller] { return v.Controllers(collection) },
		one: func(v *fsm.View, _ []string, name string) *fsmpb.Controller {
			return v.Controller(collection, name)
		},
		fromObject: (*fsmpb.Object).GetController,
		newObject: func(_ []string, m *fsmpb.Metadata) *fsmpb.Object {
			return &fsmpb.Object{Kind: &fsmpb.Object_Controller{
				Controller: &fsmpb.Controller{Collection: collection, Metadata: m},
			}}
		},
		readSpec:   readController,
		show:       func(_ *httpserver.Call, k *fsmpb.Controller) wire.Controller { return controllerOf(k) },
		showStored: controllerOf,
	}
}

func readController(_ *httpserver.Call, body *jsonbody.Object, k *fsmpb.Controller) error {
	const maxText = 253
	spec := body.Object("spec")
	text := func(field string) string {
		value := spec.Text(field)
		if len(value) > maxText {
			spec.Fail(field, "%d bytes: expected at most %d", len(value), maxText)
		}
		return value
	}
	k.Host = text("host")
	k.Port = spec.Number("port")
	k.Type = text("type")
	k.Priority = spec.Number("priority")
	if k.GetPort() < 0 || k.GetPort() > math.MaxUint16 {
		spec.Fail("port", "%d must be between 0 and %d", k.GetPort(), math.MaxUint16)
	}
	return spec.Finish(true)
}

func controllerOf(k *fsmpb.Controller) wire.Controller {
	return wire.Controller{Metadata: metadataOf(k.GetMetadata()), Spec: wire.ControllerSpec{
		Host: k.GetHost(), Port: k.GetPort(), Type: k.GetType(), Priority: k.GetPriority(),
	}}
}
