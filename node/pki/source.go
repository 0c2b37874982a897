package pki

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/reload"
)

const (
	// reloadInterval is the minimum time between two checks of the files.
	reloadInterval = reload.Interval
	// problemLogInterval is how often a lasting problem is logged again. expiryLogInterval is how
	// often a warning about an upcoming expiry is repeated.
	problemLogInterval = time.Hour
	expiryLogInterval  = 24 * time.Hour
)

// Config configures a [Source].
type Config struct {
	// Port is the port's name in logs, metrics and readiness checks, such as "api" or "raft".
	Port string
	Files
	// Mutual requires the node's own certificate to be valid for both servers and clients, and to
	// come from one of the certificate authorities in CA.
	Mutual bool
	// Host is a name or IP address for which the certificate must be valid. If it is empty, the
	// host is not checked.
	Host   string
	Logger *slog.Logger
	// Now returns the wall clock time. If it is nil, the system clock is used.
	Now func() time.Time
}

// Source provides the current certificates of one port. It is safe for concurrent use.
type Source struct {
	cfg     Config
	current atomic.Pointer[Material]
	// server caches the TLS server configuration that was built from the current certificates. It
	// is nil until it is first needed.
	server atomic.Pointer[tls.Config]

	checker reload.Checker
	// lastCheck is when the files were last checked, and seen is their metadata when they were last
	// read. Neither needs a lock, because only the checker's callbacks use them.
	lastCheck time.Time
	seen      *reload.Files

	mu sync.Mutex
	// failure says why the files on disk are not in use. It is nil if they are.
	failure error
	reloads uint64
	// loggedCode is the state that was logged last.
	loggedCode string
	loggedAt   time.Time
}

// Open reads the files and checks that they match each other. Errors wrap ErrFiles. Open accepts an
// expired certificate, because it can be replaced while the node runs; State reports the expiry.
func Open(cfg Config) (*Source, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = failpoint.Now
	}
	s := &Source{cfg: cfg, seen: cfg.observe(), lastCheck: cfg.Now()}
	s.checker = reload.Checker{What: "certificates of port " + cfg.Port, Log: cfg.Logger, Due: s.due, Check: s.reload}
	m, err := cfg.load(cfg.Now())
	if err != nil {
		return nil, err
	}
	s.current.Store(m)
	s.logState()
	return s, nil
}

// load reads and checks the files.
func (cfg Config) load(now time.Time) (*Material, error) {
	m, err := cfg.read()
	if err != nil {
		return nil, err
	}
	if err := m.check(cfg, now); err != nil {
		return nil, err
	}
	m.unsuitable = m.checkChainUsage(cfg, now)
	return m, nil
}

// Current returns the certificates for a new connection.
func (s *Source) Current() *Material {
	s.checker.Refresh()
	return s.current.Load()
}

// Shared returns a certificate authority that both sources contain, or nil.
func (s *Source) Shared(other *Source) *x509.Certificate {
	for _, mine := range s.current.Load().authorities {
		for _, theirs := range other.current.Load().authorities {
			if mine.Equal(theirs) {
				return mine
			}
		}
	}
	return nil
}

// Run checks the files and their validity once a second, and logs changes, until the
// context ends.
func (s *Source) Run(ctx context.Context) {
	ticker := time.NewTicker(reloadInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.checker.Refresh()
			s.logState()
		}
	}
}

// due reports whether the files must be checked. A check is also due if the clock was set back,
// because the checks would otherwise pause until the clock catches up.
func (s *Source) due() bool {
	now := s.cfg.Now()
	return now.Sub(s.lastCheck) >= reloadInterval || now.Before(s.lastCheck)
}

// reload reads the files again if they have changed.
func (s *Source) reload() {
	s.lastCheck = s.cfg.Now()
	s.mu.Lock()
	failed := s.failure != nil
	s.mu.Unlock()
	// After an error, the files are read again even if they are unchanged, because a certificate
	// that was not valid yet may be valid now.
	if s.seen.Changed() || failed {
		s.replace(s.lastCheck)
	}
}

// replace reads the files and starts using them, or records why they are unusable.
func (s *Source) replace(now time.Time) {
	s.seen = s.cfg.observe()
	m, err := s.cfg.load(now)
	if err == nil && s.Unsuitable() == nil {
		// Unsuitable files may replace other unsuitable files, as in a renewal, but never suitable
		// files.
		err = m.unsuitable
	}
	if err == nil {
		err = s.checkValidity(m, now)
	}
	differs := err == nil && !m.equal(s.current.Load())
	s.mu.Lock()
	s.failure = err
	if differs {
		s.reloads++
		s.current.Store(m)
		s.server.Store(nil)
	}
	s.mu.Unlock()
	if differs {
		s.cfg.Logger.Info("certificates replaced", "port", s.cfg.Port, "file", s.cfg.Cert,
			"serial", fmt.Sprintf("%x", m.chain[0].SerialNumber), "notAfter", format.Time(m.chain[0].NotAfter))
	}
}

// checkValidity returns an error if an invalid certificate would replace a valid one.
func (s *Source) checkValidity(m *Material, now time.Time) error {
	usable := func(code string) bool { return code == codeValid || code == codeExpiresSoon }
	code, detail := m.validity(s.cfg, now)
	if old, _ := s.current.Load().validity(s.cfg, now); usable(code) || !usable(old) {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrFiles, detail)
}

// state returns the code and the description of the most serious problem, or codeValid if there is
// none. If the certificate in use is invalid, state reports that rather than a failed reload.
func (s *Source) state() (code, detail string) {
	code, detail = s.current.Load().validity(s.cfg, s.cfg.Now())
	s.mu.Lock()
	failure := s.failure
	s.mu.Unlock()
	if failure != nil && code != codeExpired && code != codeNotValidYet {
		return codeNotReplaced, fmt.Sprintf("the new files are invalid, so the previous ones stay in use: %v", failure)
	}
	return code, detail
}

// State reports whether the certificates in use are valid. If new files on disk are invalid, detail
// mentions that, but ok is not affected.
func (s *Source) State() (detail string, ok bool) {
	code, detail := s.state()
	return code + ": " + detail, code != codeExpired && code != codeNotValidYet
}

// Port returns the port's name.
func (s *Source) Port() string { return s.cfg.Port }

// logState logs a changed state at once, and repeats problems at long intervals.
func (s *Source) logState() {
	code, detail := s.state()
	repeat := problemLogInterval
	if code == codeExpiresSoon {
		repeat = expiryLogInterval
	}
	now := s.cfg.Now()
	s.mu.Lock()
	was := s.loggedCode
	reminderIsDue := code != codeValid && now.Sub(s.loggedAt) >= repeat
	due := code != was || reminderIsDue
	if due {
		s.loggedCode = code
		s.loggedAt = now
	}
	s.mu.Unlock()
	switch {
	case !due:
	case code == codeExpired || code == codeNotValidYet:
		s.cfg.Logger.Error("certificates are not valid", "port", s.cfg.Port, "state", code, "reason", detail)
	case code != codeValid:
		s.cfg.Logger.Warn("certificates need attention", "port", s.cfg.Port, "state", code, "reason", detail)
	case was != "":
		s.cfg.Logger.Info("certificates valid again", "port", s.cfg.Port, "detail", detail)
	}
}

// Expiry returns the earliest expiry time in the certificate chain that this node presents on the
// port that s serves.
func (s *Source) Expiry() time.Time {
	return slices.MinFunc(s.current.Load().chain, func(a, b *x509.Certificate) int {
		return a.NotAfter.Compare(b.NotAfter)
	}).NotAfter
}

// Warning says why the certificates need an operator's attention. It is empty if they do not.
func (s *Source) Warning() string {
	if code, detail := s.state(); code != codeValid {
		return detail
	}
	return ""
}
