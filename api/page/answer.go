package page

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/static"
	"github.com/keysteward/keysteward/api/validators"
)

//go:embed templates
var templateFiles embed.FS

// The templates are parsed on first use, because the CLI commands are part of the same binary and
// do not need them.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(templateFuncs).ParseFS(templateFiles, "templates/*.html"))
})

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; " +
	"img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

func executeTemplate(name string, data any) ([]byte, error) {
	var out bytes.Buffer
	if err := templates().ExecuteTemplate(&out, name+".html", data); err != nil {
		return nil, fmt.Errorf("render the page: %w", err)
	}
	return out.Bytes(), nil
}

func sendPage(c *httpserver.Call, status int, name string, data any) (httpserver.Answer, error) {
	body, err := executeTemplate(name, data)
	return sendFile(c, status, static.NewFile(httpserver.HTMLType, body)), err
}

// sendFile answers with a file, compressed if the client accepts that. Compression is safe because
// no page contains a secret that the compressed length could reveal.
func sendFile(c *httpserver.Call, status int, f static.File) httpserver.Answer {
	body := f.Plain
	header := http.Header{
		"Content-Type":            {f.ContentType},
		"Content-Security-Policy": {contentSecurityPolicy},
		"Referrer-Policy":         {"same-origin"},
		"Cache-Control":           {"no-store"},
		"Vary":                    {"Accept", "Accept-Encoding"},
	}
	for coding := range strings.SplitSeq(c.Request().Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == "gzip" {
			body = f.Gzipped
			header["Content-Encoding"] = []string{"gzip"}
		}
	}
	header.Set("Content-Length", strconv.Itoa(len(body)))
	return httpserver.Answer{Header: header, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write(body)
	})}
}

func seeOther(address string) httpserver.Answer {
	return httpserver.Answer{
		Status: http.StatusSeeOther,
		Header: http.Header{"Location": {address}, "Cache-Control": {"no-store"}},
	}
}

// showError answers a browser with an error page, or redirects it to the sign-in form. Other
// clients get the problem as JSON.
func showError(c *httpserver.Call, p *problem.Problem) (httpserver.Answer, error) {
	r := c.Request()
	switch {
	case !validators.WantsHTML(r) || r.Header.Get("Authorization") != "" || p.Location != "":
		return httpserver.Answer{}, p
	case p.Kind != problem.Unauthenticated:
		return sendPage(c, p.Kind.Status, "error", map[string]string{
			"Title": http.StatusText(p.Kind.Status), "Detail": p.Detail, "RequestID": c.RequestID(),
		})
	}
	query := url.Values{"next": {r.URL.RequestURI()}}
	if access.HasSession(r) {
		// Remove the invalid cookie. A request that carries it is rejected even for a public page.
		c.SignOut()
		query.Set("error", "ended")
	}
	return seeOther("/sign-in?" + query.Encode()), nil
}

// maxForm is the maximum size of a submitted form in bytes.
const maxForm = 32 << 10

func readForm(c *httpserver.Call) (url.Values, error) {
	r := c.Request()
	r.Body = http.MaxBytesReader(c.Response(), r.Body, maxForm)
	if r.ParseForm() != nil { // The error is not passed on, because it can quote a token.
		return nil, problem.New(problem.MalformedBody, "expected a URL-encoded form of at most %d bytes", maxForm)
	}
	return r.PostForm, nil
}
