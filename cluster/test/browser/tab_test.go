//go:build integration

package browser

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

var install = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("../../../scripts/apt-install", "chromium", "chromium").CombinedOutput()
})

const screenshots = "../../../bin/screenshots"

var views = map[string]string{
	"overview": "/ui/overview", "assignments": "/assignments", "pools": "/ui/pools", "deposits": "/ui/deposits",
	"clouds": "/ui/clouds", "cluster": "/ui/cluster", "activity": "/ui/activity",
}

// tab is a browser of its own. Any message on its console fails the test.
type tab struct {
	*testing.T

	ctx    context.Context
	server string
	// offline allows messages about failed requests.
	offline atomic.Bool
}

func newTab(t *testing.T, server string) *tab {
	t.Helper()
	out, err := install()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.MkdirAll(screenshots, 0o755))
	ctx, stop, err := Start(context.WithoutCancel(t.Context()))
	require.NoError(t, err)
	b := &tab{T: t, ctx: ctx, server: server}
	messages := chromedp.Console(ctx)
	var listener sync.WaitGroup
	listener.Go(func() {
		for m, err := range messages {
			if err == nil && m.Source != "recommendation" && (m.Source != "network" || !b.offline.Load()) {
				t.Errorf("console: %s (%s, %s)", m.Text, m.Source, m.URL)
			}
		}
	})
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := Evaluate[string](ctx, `location.href + "\n" + document.body.innerText.slice(0, 1500)`)
			t.Log(text)
		}
		stop()
		listener.Wait()
	})
	b.must(chromedp.Call(ctx, emulation.SetFocusEmulationEnabled,
		emulation.SetFocusEmulationEnabledParams{Enabled: true}))
	b.screen(1440, "light")
	return b
}

func (b *tab) must(_ any, err error) {
	b.Helper()
	require.NoError(b, err)
}

func (b *tab) screen(width int64, scheme string) {
	b.must(Run(b.ctx, chromedp.EmulateViewport(width, 800)))
	b.must(chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: scheme},
			{Name: "prefers-reduced-motion", Value: "reduce"},
		},
	}))
}

func (b *tab) open(path string) {
	b.Helper()
	b.must(Run(b.ctx, chromedp.Navigate(b.server+path)))
}

func (b *tab) signIn(token string) {
	b.Helper()
	b.open("/sign-in")
	require.NoError(b, SignIn(b.ctx, token))
}

func (b *tab) value(expression string) string {
	b.Helper()
	value, err := Evaluate[string](b.ctx, expression)
	require.NoError(b, err)
	return value
}

func (b *tab) text() string { return b.value("document.body.innerText") }

func (b *tab) await(expression string) {
	b.Helper()
	require.NoError(b, Await(b.ctx, expression))
}

// sees waits for visible texts.
func (b *tab) sees(texts ...string) {
	b.Helper()
	for _, text := range texts {
		b.await(fmt.Sprintf("document.body.innerText.includes(%q)", text))
	}
}

// click clicks with the mouse on the first control whose text begins like this.
func (b *tab) click(text string) {
	b.Helper()
	b.clickOn(fmt.Sprintf(`[...(document.querySelector("dialog[open]") ?? document)
		.querySelectorAll("a, button, label, summary")]
		.find(e => e.checkVisibility() && !e.ariaDisabled && e.innerText.startsWith(%q))`, text))
}

// clickOn clicks with the mouse on the element that an expression returns.
func (b *tab) clickOn(control string) {
	b.Helper()
	at := b.centerOf(control)
	b.must(Run(b.ctx, chromedp.MouseClickXY(at[0], at[1])))
}

// centerOf waits for the element that an expression returns, and scrolls to it.
func (b *tab) centerOf(control string) []float64 {
	b.Helper()
	b.await(control)
	at, err := Evaluate[[]float64](b.ctx,
		`(e => { e.scrollIntoView({block: "nearest"}); const r = e.getClientRects()[0]; `+
			`return [r.x + r.width/2, r.y + r.height/2] })(`+control+
			`)`)
	require.NoError(b, err)
	return at
}

func (b *tab) press(keys string) {
	b.Helper()
	b.must(Run(b.ctx, chromedp.KeyEvent(keys)))
}

// checkLayout saves a screenshot, and checks the width of the page.
func (b *tab) checkLayout(name string) {
	b.Helper()
	picture, err := Run(b.ctx, chromedp.FullScreenshot(100))
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(filepath.Join(screenshots, name+".png"), picture, 0o644))
	if b.value(`String(document.documentElement.scrollWidth > innerWidth)`) != "false" {
		b.Errorf("%s: wider than the window", name)
	}
}

// check is [tab.checkLayout] with all default rules of axe-core, which take much longer.
func (b *tab) check(name string) {
	b.Helper()
	b.checkLayout(name)
	axe, err := os.ReadFile(filepath.Join(programs.Path(b, "axe"), "node_modules/axe-core/axe.min.js"))
	require.NoError(b, err)
	violations := b.value(string(axe) + `;axe.run({preload: false, resultTypes: ["violations"]}).then(r =>
		r.violations.map(v => v.id + ": " + v.nodes[0].html + " " + v.nodes[0].failureSummary).join("\n"))`)
	if violations != "" {
		b.Errorf("%s: %s", name, violations)
	}
}

// allViews adds the pages of a key and of a pod to the views, if the cluster has any.
func (b *tab) allViews() map[string]string {
	b.Helper()
	all := maps.Clone(views)
	b.open("/assignments?by=key")
	for _, name := range []string{"key", "pod"} {
		link := `document.querySelector('#keys a[href^="/ui/` + name + `?"]')`
		if path := b.value(link + `?.getAttribute("href") ?? ""`); path != "" {
			all[name] = path
		}
	}
	return all
}

// checkViews opens every view, with the texts that it must show.
func (b *tab) checkViews(situation string, texts map[string][]string) {
	b.Helper()
	for name, path := range b.allViews() {
		b.open(path)
		b.await(`document.querySelector("#main")`)
		b.sees(texts[name]...)
		b.check(situation + "-" + name)
	}
}

// hasHeadline waits until the first visible headline begins with the text.
func (b *tab) hasHeadline(text string) {
	b.Helper()
	b.await(fmt.Sprintf(`[...document.querySelectorAll("h1")].find(h => h.checkVisibility()).innerText.startsWith(%q)`,
		text))
}

// checkOutage checks a view wide and narrow. An outage looks alike in all views, so axe-core checks
// only the overview.
func (b *tab) checkOutage(situation, view string) {
	b.Helper()
	check := b.checkLayout
	if view == "overview" {
		check = b.check
	}
	b.screen(375, "dark")
	check(situation + "-" + view + "-phone")
	b.screen(1440, "light")
	check(situation + "-" + view)
}
