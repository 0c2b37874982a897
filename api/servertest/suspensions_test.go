package servertest

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
)

func (h *harness) liftSuspension(body string) wire.Suspension {
	h.Helper()
	return read[wire.Suspension](h.T, h.do(access.RoleAdmin, http.MethodPost, "/v1/suspensions/lift", body))
}

func TestSuspensionEndsSessionsOfAFormerAddress(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	nina := member("nina", "team-web")
	laptop := h.browserOf(nina)
	nina.Email = "Nina.O'Neill@example.org"
	desk := h.browserOf(nina)
	omar := h.browserOf(member("omar", "team-web"))
	sessions := []requestOption{laptop, withBearer(h.commandLineOf(laptop)), desk, withBearer(h.commandLineOf(desk))}
	requireAll := func(status int) {
		for _, session := range sessions {
			require.Equal(t, status, h.kubeconfig(ofR1, session).Code)
		}
		require.Equal(t, http.StatusOK, h.kubeconfig(ofR1, omar).Code)
	}
	requireAll(http.StatusOK)
	code := h.codeOf(desk)
	shown := fmt.Sprintf(`{"email":%q}`, read[wire.Session](t, h.get("/v1/session", desk)).Name)

	result := h.suspend(shown)
	require.Empty(t, result.Gaps)
	require.Equal(t, []string{"id-nina"}, result.Renamed)
	requireAll(http.StatusForbidden)
	require.True(t, read[wire.OwnClouds](t, h.get("/v1/session/clouds", laptop)).Clouds[0].Inactive)
	require.Contains(t, h.do("", http.MethodGet, "/my-clouds", "", desk, header("Accept", browser)).Body.String(),
		"ask &lt;the desk&gt;")
	require.Contains(t, h.pageText("/ui/clouds?q=id-nina"), "(subject id-nina)")

	require.True(t, h.liftSuspension(shown).SessionsEnded)
	requireAll(http.StatusUnauthorized)
	require.Equal(t, http.StatusUnauthorized, h.redeem(code, codeVerifier).Code)
	sessions = []requestOption{h.browserOf(nina), withBearer(h.commandLineOf(h.browserOf(nina)))}
	requireAll(http.StatusOK)
	h.suspend(`{"subject":"id-nina"}`)
	h.liftSuspension(`{"subject":"id-nina"}`)
	requireAll(http.StatusUnauthorized)
}

func TestSubjectOnAnAccountEndsNoRole(t *testing.T) {
	t.Parallel()
	h, clusters := cloudWithTeam(t)
	kim := h.browserOf(person("kim", "admin"))
	holders := []clouds.Person{
		{Subject: "id-kim", Email: "nina@example.org"},
		{Subject: "in\nvalid", Email: "nina@example.org"},
	}
	clusters.sweeps = []clouds.Sweep{{Holders: holders}}
	const nina = `{"email":"nina@example.org"}`
	require.Equal(t, []string{"id-kim"}, h.suspend(nina).Suspension.Subjects)
	require.Equal(t, http.StatusOK, h.kubeconfig(ofR1, kim).Code)
	require.Contains(t, h.suspend(nina).Gaps[0], `"id-kim" has used a role under another name`)
	h.suspend(`{"subject":"id-kim"}`)
	require.Empty(t, h.suspend(nina).Gaps)

	for i := range 100 {
		clusters.sweeps[0].Holders = append(clusters.sweeps[0].Holders,
			clouds.Person{Subject: strconv.Itoa(i), Email: "nina@example.org"})
	}
	result := h.suspend(nina)
	require.Len(t, result.Suspension.Subjects, fsm.MaxFoundSubjects)
	require.Contains(t, result.Gaps[0], "could not be stored")
}

func TestSuspendingAnAddressIsNoSuccessIfPeopleHaveNone(t *testing.T) {
	t.Parallel()
	const nina = `{"email":"nina@example.org"}`
	for _, subject := range []string{"7", "samlp|corp|nina@example.org"} {
		h, clusters := cloudWithTeam(t)
		user := access.User{Subject: subject, Groups: []string{"admin"}}
		require.Empty(t, h.suspend(nina).Gaps)
		clusters.sweeps = []clouds.Sweep{{Holders: []clouds.Person{{Subject: subject, Email: user.Address()}}}}
		require.Contains(t, h.suspend(nina).Gaps[0], "returns no address")
		clusters.sweeps = nil
		h.get("/v1/session", h.browserOf(user))
		require.Contains(t, h.suspend(nina).Gaps[0], "returns no address")
		require.Empty(t, h.suspend(fmt.Sprintf(`{"subject":%q}`, subject)).Gaps)
	}
}

func TestSuspendedAddressMatchesAnEqualSubject(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	session := h.browserOf(access.User{Subject: "Nina@example.org", Groups: []string{"admin"}})
	h.suspend(`{"email":"nina@example.org"}`)
	require.Equal(t, http.StatusForbidden, h.get("/v1/session", session).Code)
}

func TestSuspensionNamesTokensAndDownloads(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	h.kubeconfig(ofR1, h.browserOf(person("Kim", "admin")))
	h.kubeconfig(ofR1, h.browserOf(person("lee", "admin")))
	for name, by := range map[string]string{
		"ci":              "KIM@example.org",
		"ci2":             "ci",
		"kim@example.org": "root",
		"other":           "lee@example.org",
	} {
		hash := sha256.Sum256([]byte(name))
		create := &fsmpb.CreateToken{Token: &fsmpb.Token{Name: name, Role: "admin", Sha256: hash[:]}}
		h.node.Must(&fsmpb.Command{Caller: &fsmpb.Caller{Name: by}, Body: fsmpb.BodyOf(create)})
	}
	for _, body := range []string{`{"subject":"id-Kim"}`, `{"email":"kim@example.org"}`} {
		result := h.suspend(body)
		require.Len(t, result.Tokens, 3)
		require.NotContains(t, fmt.Sprint(result.Tokens), "other")
		require.Equal(t, []wire.PersonDownloads{{Caller: "Kim@example.org", Action: "kubeconfig.disclose"}},
			result.Downloads)
	}
}
