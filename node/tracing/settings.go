package tracing

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// ErrConfig is wrapped by all errors about invalid tracing flags or environment variables.
var ErrConfig = errors.New("tracing")

// settings configures the exporter. The values come from the environment variables in the
// OpenTelemetry specification ("OpenTelemetry Protocol Exporter").
type settings struct {
	url     string
	headers map[string]string
	timeout time.Duration
	caFile  string
}

const (
	tracesPath     = "/v1/traces"
	defaultTimeout = 10 * time.Second
)

// readSettings reads the exporter's settings, and returns nil if no spans are to be exported.
// endpoint takes precedence over the environment variables.
func readSettings(endpoint string, env func(string) string) (*settings, error) {
	// OTEL_EXPORTER_OTLP_TRACES_NAME takes precedence over the general variable
	// OTEL_EXPORTER_OTLP_NAME.
	otlpVariable := func(name string) string {
		if v := env("OTEL_EXPORTER_OTLP_TRACES_" + name); v != "" {
			return v
		}
		return env("OTEL_EXPORTER_OTLP_" + name)
	}
	s := &settings{timeout: defaultTimeout, caFile: otlpVariable("CERTIFICATE")}
	switch {
	case strings.EqualFold(env("OTEL_SDK_DISABLED"), "true"), env("OTEL_TRACES_EXPORTER") == "none":
		return nil, nil
	case endpoint != "":
		s.url = tracesURL(endpoint)
	case env("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") != "":
		// The specification says that this URL is used without appending a path.
		s.url = env("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	case env("OTEL_EXPORTER_OTLP_ENDPOINT") != "":
		s.url = tracesURL(env("OTEL_EXPORTER_OTLP_ENDPOINT"))
	default:
		return nil, nil
	}
	u, err := url.Parse(s.url)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		// The error omits the URL, which may contain a password.
		return nil, fmt.Errorf("%w: the endpoint must be an http or https URL with a host", ErrConfig)
	}
	if p := otlpVariable("PROTOCOL"); p != "" && p != "http/protobuf" {
		return nil, fmt.Errorf("%w: protocol %q: must be http/protobuf", ErrConfig, p)
	}
	if text := otlpVariable("TIMEOUT"); text != "" {
		ms, err := strconv.ParseUint(text, 10, 31)
		if err != nil || ms == 0 {
			return nil, fmt.Errorf("%w: timeout %q: expected milliseconds", ErrConfig, text)
		}
		s.timeout = time.Duration(ms) * time.Millisecond
	}
	s.headers, err = parseHeaders(otlpVariable("HEADERS"))
	if err != nil {
		return nil, err
	}
	// The exporter ignores a user name and password in the URL, so send them as a header.
	if password, _ := u.User.Password(); u.User != nil && s.headers["Authorization"] == "" {
		s.headers["Authorization"] = "Basic " +
			base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password))
	}
	return s, nil
}

func tracesURL(base string) string { return strings.TrimSuffix(base, "/") + tracesPath }

// parseHeaders parses a comma-separated list of NAME=VALUE pairs with percent-encoded values.
// Errors do not repeat the text, which may contain an API key.
func parseHeaders(text string) (map[string]string, error) {
	headers := make(map[string]string)
	for _, pair := range strings.Split(text, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		decoded, err := url.PathUnescape(strings.TrimSpace(value))
		name = strings.TrimSpace(name)
		if !ok || name == "" || err != nil {
			return nil, fmt.Errorf("%w: OTEL_EXPORTER_OTLP_HEADERS: expected NAME=VALUE,…", ErrConfig)
		}
		headers[http.CanonicalHeaderKey(name)] = decoded
	}
	return headers, nil
}
