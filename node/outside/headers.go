package outside

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// Headers are the request headers in a file, which is read again when it changes. Each line is
// "Name: value", or a comment that begins with #. If the services are on several hosts, a line
// "[HOST]" or "[HOST:PORT]" says which host gets the headers below it, so that no provider receives
// another provider's API key.
type Headers struct {
	byOrigin *reload.Value[map[string]http.Header]
}

// OpenHeaders reads the headers for the services at these URLs. It returns nil if path is empty.
// Messages name the file by the command-line flag in the argument flag, and never quote the file's
// content. log may be nil.
func OpenHeaders(flag, path string, addresses []string, log *slog.Logger) (*Headers, error) {
	if path == "" {
		return nil, nil
	}
	services := make(map[string]*url.URL)
	for _, address := range addresses {
		u, err := ParseURL(address)
		if err != nil {
			return nil, fmt.Errorf("the service for %s: %w", flag, err)
		}
		services[origin(u)] = u
	}
	value, err := reload.Watch(flag, log, func(files *reload.Files) (map[string]http.Header, error) {
		files.Add(path)
		text, err := textfile.ReadDocument(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		headers, err := parseHeaders(string(text), services)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", flag, path, err)
		}
		return headers, nil
	})
	if err != nil {
		return nil, err
	}
	return &Headers{byOrigin: value}, nil
}

func (h *Headers) forURL(u *url.URL) http.Header {
	if h == nil {
		return nil
	}
	return h.byOrigin.Current()[origin(u)]
}

// headerParser reads a file of headers line by line. The keys of its maps are origins.
type headerParser struct {
	services map[string]*url.URL
	headers  map[string]http.Header
	section  []string // section has the origins that get the next header.
}

func parseHeaders(text string, services map[string]*url.URL) (map[string]http.Header, error) {
	p := headerParser{services: services, headers: make(map[string]http.Header)}
	if len(services) == 1 {
		for name := range services {
			p.section = []string{name}
		}
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		var err error
		switch {
		case line == "", strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "[") && strings.HasSuffix(line, "]"):
			err = p.beginSection(strings.Trim(line[1:len(line)-1], " /"))
		default:
			err = p.addHeader(line)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if len(p.headers) == 0 {
		return nil, errors.New(`the file has no header: expected lines such as "X-Api-Key: KEY"`)
	}
	return p.headers, nil
}

func (p *headerParser) beginSection(host string) error {
	p.section = nil
	for name, u := range p.services {
		if strings.EqualFold(host, u.Hostname()) || strings.EqualFold(host, u.Host) || strings.EqualFold(host, name) {
			p.section = append(p.section, name)
		}
	}
	if len(p.section) == 0 {
		return fmt.Errorf("no configured URL has this host: expected %s", p.validSections())
	}
	return nil
}

var (
	headerName  = regexp.MustCompile(`^[\w.-]+$`)
	headerValue = regexp.MustCompile(`^[\t -~]+$`)
	quotedValue = regexp.MustCompile(`^("[^"]*"|'[^']*')$`)
)

func (p *headerParser) addHeader(line string) error {
	name, value, _ := strings.Cut(line, ":")
	name = strings.TrimSpace(name)
	value = strings.TrimSpace(value)
	switch {
	case !headerName.MatchString(name), value == "":
		return errors.New(`expected a name, a colon and a value, such as "X-Api-Key: KEY"`)
	case !headerValue.MatchString(value):
		return errors.New("the value has a character that is invisible or not ASCII: type it again")
	case quotedValue.MatchString(value):
		return errors.New("the quotation marks would be sent as part of the value: remove them")
	case strings.Contains(value, " #"):
		return errors.New("the comment would be sent as part of the value: move it to its own line")
	case len(p.section) == 0:
		return fmt.Errorf("the URLs have several hosts: add a line %s above this header to select its host",
			p.validSections())
	}
	for _, service := range p.section {
		if p.headers[service] == nil {
			p.headers[service] = make(http.Header)
		}
		if p.headers[service].Get(name) != "" {
			return fmt.Errorf("an earlier line has the same header for %s: remove one of them", service)
		}
		p.headers[service].Set(name, value)
	}
	return nil
}

func (p *headerParser) validSections() string {
	var sections []string
	for _, u := range p.services {
		sections = append(sections, "["+u.Host+"]")
	}
	slices.Sort(sections)
	return strings.Join(sections, " or ")
}
