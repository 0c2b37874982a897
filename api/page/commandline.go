package page

import (
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
)

// commandLinePath is the page on which a person confirms that the command line may have her
// session.
const commandLinePath = "/sign-in/command-line"

var (
	attemptParameters = []string{"port", "state", "challenge"}
	randomText        = regexp.MustCompile(`^[\w-]{22,128}$`)
)

// commandLineAttempt is a run of keysteward login --sso that waits for its authorization code on a
// loopback port. The sign-in link can choose only the port, not the host, so the code never leaves
// the computer on which the browser runs.
type commandLineAttempt struct{ loopback, state, challenge string }

func readAttempt(query url.Values) (commandLineAttempt, error) {
	port, err := strconv.ParseUint(query.Get("port"), 10, 16)
	a := commandLineAttempt{
		loopback:  "http://127.0.0.1:" + strconv.FormatUint(port, 10),
		state:     query.Get("state"),
		challenge: query.Get("challenge"),
	}
	if err != nil || port == 0 || !randomText.MatchString(a.state) || !randomText.MatchString(a.challenge) {
		return a, problem.BadField("port",
			"this link is incomplete: open the full URL that keysteward login --sso prints")
	}
	return a, nil
}

func (a commandLineAttempt) callback(query url.Values) string {
	query.Set("state", a.state)
	return a.loopback + "/?" + query.Encode()
}

// waitingAttempt returns the waiting command line if next, the destination of a sign-in, is the
// page at commandLinePath.
func waitingAttempt(next string) (_ commandLineAttempt, waits bool) {
	to, err := url.Parse(next)
	if err != nil || to.Path != commandLinePath {
		return commandLineAttempt{}, false
	}
	a, err := readAttempt(to.Query())
	return a, err == nil
}

type confirmationPage struct {
	Session wire.Session
	Cancel  string
	// Next is the address of this page.
	Next string
}

func showConfirmation(c *httpserver.Call) (httpserver.Answer, error) {
	a, err := readAttempt(c.Query)
	if err != nil {
		return httpserver.Answer{}, err
	}
	page := confirmationPage{Session: c.Session(), Cancel: a.callback(url.Values{}), Next: c.Request().URL.RequestURI()}
	answer, err := sendPage(c, http.StatusOK, "command-line", page)
	// Browsers apply form-action also to the redirect that follows a form.
	answer.Header.Set("Content-Security-Policy",
		strings.Replace(contentSecurityPolicy, "form-action", "form-action "+a.loopback, 1))
	return answer, err
}

func (s *Service) confirmCommandLine(c *httpserver.Call) (httpserver.Answer, error) {
	a, err := readAttempt(c.Query)
	if err != nil {
		return httpserver.Answer{}, err
	}
	code, err := c.NewCode(a.challenge)
	if err != nil {
		return httpserver.Answer{}, err
	}
	// The command line sends the code only to these addresses. Otherwise another server could lead
	// a person to this page, and receive her code and its verifier (the mix-up of RFC 9207).
	servers := []string{s.cfg.OIDC.PageURL()}
	for _, peer := range c.Node().Status().Peers {
		servers = append(servers, peer.API)
	}
	return seeOther(a.callback(url.Values{"code": {code}, "server": servers})), nil
}
