package page

import (
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/page/static"
)

const (
	// refreshLifetime is how long a rendered view is reused. It limits the age of data that changes
	// without an event, such as the last signatures.
	refreshLifetime = 2 * time.Second
	maxRefreshes    = 128
)

// refreshCache caches rendered views. After an event all open browsers refresh, and the cache lets
// them share one rendering.
type refreshCache struct {
	mu    sync.Mutex
	since time.Time
	views map[refreshKey]func() (static.File, error)
}

type refreshKey struct {
	address, rights, event, leader string
	attention                      int
}

func (s *Service) cacheKey(c *httpserver.Call) refreshKey {
	key := refreshKey{
		address: c.Request().URL.RequestURI(),
		rights:  string(c.Caller.Role) + " " + c.Caller.Limits(),
		event:   events.LastID(c.View),
	}
	key.leader, key.attention = s.cfg.Overview.Summary(c.Caller)
	return key
}

func (c *refreshCache) get(key refreshKey, render func() ([]byte, error)) (static.File, error) {
	renderUncached := func() (static.File, error) {
		main, err := render()
		return static.NewFile(httpserver.HTMLType, main), err
	}
	c.mu.Lock()
	if time.Since(c.since) > refreshLifetime || len(c.views) >= maxRefreshes {
		c.since = time.Now()
		c.views = make(map[refreshKey]func() (static.File, error))
	}
	once := c.views[key]
	if once == nil {
		once = sync.OnceValues(renderUncached)
		c.views[key] = once
	}
	c.mu.Unlock()
	if f, err := once(); err == nil {
		return f, nil
	}
	// The cached error may apply only to another caller, so render the view again.
	return renderUncached()
}
