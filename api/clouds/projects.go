package clouds

import (
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the names of the path parameters under /v2.
const (
	projectParam   = "project"
	providerParam  = "provider"
	clusterParam   = "cluster"
	cloudParam     = "cloud"
	referenceParam = "reference"
)

var projects = objectHandlers[*fsmpb.Project, wire.Project]{
	kindName: "project", nameParam: projectParam,
	all:        func(v *fsm.View, _ []string) iter.Seq[*fsmpb.Project] { return v.Projects() },
	one:        func(v *fsm.View, _ []string, name string) *fsmpb.Project { return v.Project(name) },
	fromObject: (*fsmpb.Object).GetProject,
	newObject: func(_ []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Project{Project: &fsmpb.Project{Metadata: m}}}
	},
	readSpec:   noSpec[*fsmpb.Project],
	show:       func(_ *httpserver.Call, p *fsmpb.Project) wire.Project { return projectOf(p) },
	showStored: projectOf,
}

func projectOf(p *fsmpb.Project) wire.Project {
	return wire.Project{Metadata: metadataOf(p.GetMetadata())}
}

var providers = objectHandlers[*fsmpb.ClusterProvider, wire.ClusterProvider]{
	kindName: "cluster provider", nameParam: providerParam,
	all:        func(v *fsm.View, _ []string) iter.Seq[*fsmpb.ClusterProvider] { return v.ClusterProviders() },
	one:        func(v *fsm.View, _ []string, name string) *fsmpb.ClusterProvider { return v.ClusterProvider(name) },
	fromObject: (*fsmpb.Object).GetProvider,
	newObject: func(_ []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Provider{Provider: &fsmpb.ClusterProvider{Metadata: m}}}
	},
	show:       showProvider,
	showStored: providerOf,
}

// noSpec is the spec reader for objects that have only metadata.
func noSpec[P any](*httpserver.Call, *jsonbody.Object, P) error { return nil }
