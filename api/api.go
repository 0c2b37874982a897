package api

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/clouds"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/page"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
)

// Document is the content of openapi.yaml, the OpenAPI description of this API.
//
//go:embed openapi.yaml
var Document []byte

// ErrConfig is wrapped by every error of [New].
var ErrConfig = errors.New("invalid API configuration")

// Config has the configuration of all parts of the API.
type Config struct {
	HTTP       httpserver.Config
	Access     access.Config
	Validators validators.Config
	Clouds     clouds.Secrets
	Clusters   clouds.Clusters
	Operation  operation.Config
	Overview   overview.Config
	OIDC       signin.OIDC
	// TokenHint is a sentence on the sign-in page that says where to get an access token. It can be
	// empty.
	TokenHint string
	// WithoutClouds turns logical clouds off.
	WithoutClouds bool
}

// New creates a server for all operations in openapi.yaml; its errors wrap [ErrConfig].
func New(cfg Config) (*httpserver.Server, error) {
	s, _, err := NewWithHolders(cfg)
	return s, err
}

// NewWithHolders creates the API server, as [New] does. It also returns the authenticator for the
// remote signer, which accepts the same credentials as the API.
func NewWithHolders(cfg Config) (*httpserver.Server, *access.Holders, error) {
	s, gate, err := newAPI(cfg)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return s, gate.Holders(), nil
}

func newAPI(cfg Config) (*httpserver.Server, *access.Gate, error) {
	lacksKeyring := cfg.Validators.Sealer == nil || cfg.Operation.Seal == nil
	lacksClouds := cfg.Clouds == nil || cfg.Clusters == nil
	if cfg.HTTP.Node == nil || lacksKeyring || lacksClouds {
		return nil, nil, errors.New("node, sealer, seal, clouds and clusters are required")
	}
	cfg.HTTP.Sealed = cfg.Validators.Sealer.Sealed
	if cfg.HTTP.Logger == nil {
		cfg.HTTP.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.HTTP.Registry == nil {
		cfg.HTTP.Registry = prometheus.NewRegistry()
	}
	cfg.Access.LeaseDuration = cfg.Validators.LeaseDuration
	cfg.Access.Contact = cfg.OIDC.Contact
	gate, err := access.NewGate(cfg.Access, cfg.HTTP.Node.View, cfg.HTTP.Registry)
	if err != nil {
		return nil, nil, err
	}
	cfg.Validators.SigningRefusals = cfg.Overview.Reports.Refusals
	cfg.Validators.PQForks = func() wire.PQForks { return cfg.Overview.Reports.PQForks(cfg.Overview.Epoch) }
	validators, err := validators.New(cfg.Validators, cfg.HTTP)
	if err != nil {
		return nil, nil, err
	}
	cfg.Overview.Pools = validators.Pools
	cfg.Overview.Gate = gate
	sessions := signin.New(cfg.OIDC, gate.Cookies())
	cfg.Overview.SignIn = sessions
	cfg.Overview.WithoutClouds = cfg.WithoutClouds
	cfg.Overview.ExitLimit = cfg.Validators.ExitLimit
	overview, err := overview.New(cfg.Overview, cfg.HTTP)
	if err != nil {
		return nil, nil, err
	}
	cfg.Operation.DefaultPool = cfg.Validators.DefaultPool
	cfg.Operation.Unused = overview.Unused
	operation, err := operation.New(cfg.Operation, cfg.HTTP, cfg.Validators.RestAfterProof)
	if err != nil {
		return nil, nil, err
	}
	events, err := events.New(cfg.HTTP, overview.Summary)
	if err != nil {
		return nil, nil, err
	}
	own := []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/openapi.yaml", httpserver.Public, httpserver.WithoutState, serveOpenAPI),
	}
	page := page.New(page.Config{
		Overview:      overview,
		Events:        events,
		Validators:    cfg.Validators,
		OIDC:          cfg.OIDC,
		WithoutClouds: cfg.WithoutClouds,
		TokenHint:     cfg.TokenHint,
		OneAddress:    cfg.HTTP.ForwardToLeader,
	})
	own = slices.Concat(own, overview.Routes(), events.Routes(), page.Routes(), sessions.Routes())
	cloudService := clouds.New(cfg.Clouds, cfg.Clusters)
	own = append(own, cloudService.SuspensionRoutes()...)
	cloudRoutes := cloudService.Routes()
	if cfg.WithoutClouds {
		cloudRoutes = clouds.TurnedOff(cloudRoutes)
	}
	routes := slices.Concat(own, httpserver.OnOwnNetwork(validators.Routes()), cloudRoutes, operation.Routes())
	if err := httpserver.CheckRoutes(routes); err != nil {
		return nil, nil, err
	}
	s, err := httpserver.New(cfg.HTTP, gate, routes)
	return s, gate, err
}

func serveOpenAPI(*httpserver.Call) (httpserver.Answer, error) {
	return httpserver.Stream("application/yaml", func(w io.Writer) error {
		_, err := w.Write(Document)
		return err
	}), nil
}
