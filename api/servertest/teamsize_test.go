package servertest

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
)

type fullClusters struct{ *teamClusters }

func (fullClusters) PersonToken(context.Context, *fsmpb.Certificate, clouds.Person) (string, error) {
	return "", &clouds.Problem{Code: clouds.CodeTooManyMembers, Detail: "the cloud is full"}
}

func (fullClusters) TeamSizes(*fsmpb.Certificate) map[string]int {
	return map[string]int{"web": clouds.MaxMembers}
}

func TestFullCloudRefusesAtOnceAndIsReported(t *testing.T) {
	t.Parallel()
	h, clusters := cloudWithTeam(t)
	h.change(func(c *api.Config) { c.Clusters = fullClusters{clusters} })
	h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_APPLIED, func(o *fsmpb.CertificateObservation) {
		o.Remarks = []string{"new members are refused: no room"}
	})
	requireProblem(t, h.kubeconfig(ofR1, h.browserOf(member("nina", "team-web"))),
		http.StatusConflict, problem.TooMany, "")
	require.Contains(t, h.get("/v1/attention").Body.String(), "cloud-full")
	require.Contains(t, h.get(cloudUnderTest+"/status").Body.String(), `"members":2000`)
	require.Regexp(t, "2,?000 members in r1", h.pageText("/ui/clouds?open=p/c"))
}
