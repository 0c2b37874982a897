package page

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/shell"
)

// ownCloudsPath is the only page for people with the role "user". It is not a [view], because views
// come with figures about the whole cluster.
const ownCloudsPath = "/my-clouds"

const releasesURL = "https://github.com/keysteward/keysteward/releases"

type ownCloudsPage struct {
	wire.OwnClouds

	Rows             []ownCloudRow
	Session          wire.Session
	Server, Download string
}

// ownCloudRow is one of the cloud users that a person signs in as, with that user's rights.
type ownCloudRow struct {
	wire.OwnCloud

	Rights   cloudMember
	Contexts []ownContext
}

// ownContext is a context as "keysteward kubeconfig get --merge" names it, quoted for a shell.
type ownContext struct {
	Name   string
	Status statusLabel
}

func (s *Service) showOwnClouds(c *httpserver.Call) (httpserver.Answer, error) {
	page := ownCloudsPage{
		OwnClouds: s.cfg.OIDC.OwnClouds(c.View, *c.Caller.Person), Session: c.Session(),
		Server: s.cfg.OIDC.PageURL(), Download: cmp.Or(s.cfg.OIDC.DownloadURL, releasesURL),
	}
	for _, own := range page.Clouds {
		page.Rows = append(page.Rows, newOwnCloudRow(c.View, own))
	}
	return sendPage(c, http.StatusOK, "my-clouds", page)
}

func newOwnCloudRow(v *fsm.View, own wire.OwnCloud) ownCloudRow {
	row := ownCloudRow{OwnCloud: own}
	if own.Inactive {
		return row // The rights may still belong to another person, so omit them.
	}
	row.Rights = grantsOf(v, v.Cloud(own.Project, own.Cloud)).memberWithRights(cloudMember{Name: own.User})
	for _, reference := range own.References {
		name := own.User + "@" + reference + "/" + own.Project + "/" + own.Cloud
		row.Contexts = append(row.Contexts, ownContext{Name: shell.Join(name), Status: ownStatus(v, own, reference)})
	}
	return row
}

// ownStatus says whether a person can work in one cluster. Unlike the cloud's status, it ignores
// the certificates of other users.
func ownStatus(v *fsm.View, own wire.OwnCloud, reference string) statusLabel {
	main := v.Certificate(own.Project, own.Cloud, reference)
	cluster := v.KubernetesCluster(main.GetProvider(), main.GetCluster())
	switch {
	case slices.Contains(own.Unavailable, reference):
		return statusLabel{"bad", "Cluster unavailable"}
	case cluster.GetHealth().GetCode() != "":
		return statusLabel{"warn", "Cluster has a problem"}
	case clouds.HasObjects(main):
		return statusLabel{"", "Ready"}
	case main.GetCode() != "":
		return statusLabel{"warn", "Setup is delayed"}
	}
	return statusLabel{"wait", "Being set up"}
}
