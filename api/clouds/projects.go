package clouds

import (
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/jsonbody"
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

var projects = objects[*fsmpb.Project, wire.Project]{
	what: "project", own: projectParam,
	all: func(v *fsm.View, _ []string) iter.Seq[*fsmpb.Project] { return v.Projects() },
	one: func(v *fsm.View, _ []string, name string) *fsmpb.Project { return v.Project(name) },
	of:  (*fsmpb.Object).GetProject,
	row: func(_ []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Project{Project: &fsmpb.Project{Metadata: m}}}
	},
	spec: noSpec[*fsmpb.Project],
	show: func(_ *httpserver.Call, p *fsmpb.Project) wire.Project { return projectOf(p) },
	echo: projectOf,
}

func projectOf(p *fsmpb.Project) wire.Project {
	return wire.Project{Metadata: metadataOf(p.GetMetadata())}
}

var providers = objects[*fsmpb.ClusterProvider, wire.ClusterProvider]{
	what: "cluster provider", own: providerParam,
	all: func(v *fsm.View, _ []string) iter.Seq[*fsmpb.ClusterProvider] { return v.ClusterProviders() },
	one: func(v *fsm.View, _ []string, name string) *fsmpb.ClusterProvider { return v.ClusterProvider(name) },
	of:  (*fsmpb.Object).GetProvider,
	row: func(_ []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Provider{Provider: &fsmpb.ClusterProvider{Metadata: m}}}
	},
	show: showProvider,
	echo: providerOf,
}

// noSpec is the spec reader for objects that have only metadata.
func noSpec[P any](*httpserver.Call, *jsonbody.Object, P) error { return nil }
