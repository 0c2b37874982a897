package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	openPages    = 200
	pageDuration = 30 * time.Second
	// As in api/page/static/files/live.js.
	refreshPause    = time.Second
	refreshInterval = 10 * time.Second
)

// openPage sends the requests of a browser, with a session and connections of its own.
type openPage struct {
	server string
	http   *http.Client
}

func (p *pageBench) newPage(ctx context.Context) (*openPage, error) {
	jar, _ := cookiejar.New(nil) // it cannot fail
	c := jsonClient{token: p.token, http: &http.Client{Jar: jar, Transport: &http.Transport{}}}
	_, err := c.call(ctx, http.MethodPost, p.node.API+"/v1/session", nil, nil)
	return &openPage{server: p.node.API, http: c.http}, err
}

func (o *openPage) get(ctx context.Context, path string, header http.Header, read func(io.Reader) error) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, o.server+path, http.NoBody)
	if err != nil {
		return err
	}
	r.Header = header
	answer, err := o.http.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK || answer.Request.URL.Path != r.URL.Path {
		return fmt.Errorf("%s: %s from %s", path, answer.Status, answer.Request.URL.Path)
	}
	return read(answer.Body)
}

func (o *openPage) load(ctx context.Context, path string, refresh bool) error {
	header := http.Header{"Accept": {"text/html"}, "Accept-Encoding": {"gzip"}}
	if refresh {
		header.Set("X-Keysteward-Refresh", "1")
	}
	return o.get(ctx, path, header, func(body io.Reader) error {
		_, err := io.Copy(io.Discard, body)
		return err
	})
}

// listen reports events until the stream ends.
func (o *openPage) listen(ctx context.Context, changed chan<- struct{}) error {
	return o.get(ctx, "/v1/events", http.Header{}, func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			if lines.Text() == "event: change" {
				select {
				case changed <- struct{}{}:
				default:
				}
			}
		}
		return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
	})
}

func (o *openPage) refresh(ctx context.Context, path string, changed <-chan struct{}, wait time.Duration) error {
	if path == "/ui/clouds" || path == "/ui/cluster" {
		changed = nil // these views ignore events of keys
	}
	for ; ; wait = refreshInterval - refreshPause {
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(wait):
		}
		pause := time.After(refreshPause)
		if err := o.load(ctx, path, true); err != nil {
			return err
		}
		<-pause
	}
}

// costOfOpenPages compares the leader's processor time with and without pages, which are spread
// over the views.
func (p *pageBench) costOfOpenPages(ctx context.Context) (figures []figure, err error) {
	for _, every := range []time.Duration{10 * time.Second, time.Second} {
		// The run with pages comes first. Work left over from the setup would otherwise be added to
		// the run without pages, and lower the difference.
		with, err := p.leaderLoad(ctx, openPages, every)
		if err != nil {
			return nil, err
		}
		without, err := p.leaderLoad(ctx, 0, every)
		if err != nil {
			return nil, err
		}
		figures = append(figures,
			figure{Name: fmt.Sprintf("leader with a change every %s", every), Unit: "% of a core", Value: without},
			figure{
				Name:  fmt.Sprintf("in addition, for %d open pages", openPages),
				Unit:  "% of a core",
				Value: with - without,
			})
	}
	return figures, nil
}

func (p *pageBench) leaderLoad(ctx context.Context, pages int, changeEvery time.Duration) (percent float64, err error) {
	open, closeAll := context.WithCancel(ctx)
	all, open := errgroup.WithContext(open)
	defer func() {
		closeAll()
		if ended := all.Wait(); !errors.Is(ended, context.Canceled) {
			err = errors.Join(err, ended)
		}
	}()
	for i := range pages {
		o, err := p.newPage(ctx)
		if err != nil {
			return 0, err
		}
		changed := make(chan struct{}, 1)
		all.Go(func() error { return o.listen(open, changed) })
		all.Go(func() error {
			return o.refresh(open, pageViews[i%len(pageViews)], changed, refreshInterval*time.Duration(i)/openPages)
		})
	}
	begin := time.Now()
	before := processorTimeOf(p.node.PID)
	for time.Since(begin) < pageDuration {
		if err := p.toggleAllocation(ctx); err != nil {
			return 0, err
		}
		time.Sleep(changeEvery)
	}
	return 100 * (processorTimeOf(p.node.PID) - before).Seconds() / time.Since(begin).Seconds(), nil
}
