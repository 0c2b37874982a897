//go:build integration

package browser

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/programs"
)

var calmEpochs = flag.Int("calm-epochs", 2,
	"epochs before and after the leader is killed; scripts/source/picture fills the grid")

// seesRow waits until a row of the grid matches. A row is written as the first letters of its
// cells, with "h" for a partly done one, and then its health, as in "uudddr Working".
func (b *tab) seesRow(name, pattern string) {
	b.Helper()
	b.await(fmt.Sprintf(`(row => /%s/.test(
		[...row.querySelectorAll("i")].map(cell => cell.matches(".is-partly") ? "h" : cell.className[3]).join("") +
		" " + row.querySelector(".how").innerText))(document.querySelector('[data-row=%q]'))`, pattern, name))
}

// awaitDone waits until a row has so many epochs done, one at a time because each wait is limited.
func (b *tab) awaitDone(name string, epochs int) {
	b.Helper()
	for n := range epochs {
		b.seesRow(name, fmt.Sprintf("^([^d ]*d){%d}", n+1))
	}
}

// saveTop saves the page down to the end of the grid.
func (b *tab) saveTop(name string) {
	b.Helper()
	height, err := Evaluate[int64](b.ctx,
		`Math.ceil(document.querySelector(".grid").getBoundingClientRect().bottom) + 20`)
	require.NoError(b, err)
	b.must(Run(b.ctx, chromedp.EmulateViewport(1280, height, chromedp.EmulateScale(1.5))))
	picture, err := Run(b.ctx, chromedp.CaptureScreenshot())
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(filepath.Join(screenshots, name+".png"), picture, 0o644))
}

// readsCells checks that a tap and the keyboard show the text of a cell, in a row whose last epochs
// were missed.
func (b *tab) readsCells(name string) {
	b.Helper()
	row := fmt.Sprintf(`document.querySelector('[data-row=%q]')`, name)
	reading := `getComputedStyle(` + row + `, "::after").content`
	b.screen(375, "light")
	b.await(`document.querySelector(".grid").offsetTop < document.querySelector("#needs").offsetTop`)
	b.clickOn(`[...` + row + `.querySelectorAll(".is-missed")].at(-1)`)
	b.await(reading + `.startsWith('"Epoch ')`)
	b.screen(1440, "light")
	b.must(Evaluate[bool](b.ctx, row+`.querySelector(".cells").focus(), true`))
	b.press(kb.Home)
	first := b.value(reading)
	b.press(kb.ArrowRight)
	require.NotEqual(b, first, b.value(reading))
	b.must(Evaluate[bool](b.ctx, `refresh().then(() => true)`))
	require.Contains(b, b.value(reading), "Epoch ", "the text outlasts an update")
	b.press(kb.Escape)
	require.Equal(b, "none", b.value(reading))
}

func (c *cluster) startValidator(t *testing.T, name string) *os.Process {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), programs.Path(t, "keysteward-local"), "validator", name, "--dir", c.Dir)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process
}

func TestGridShowsAKilledLeaderAPauseAndADeadValidator(t *testing.T) {
	t.Parallel()
	const (
		pool   = "Pool demo"
		paused = "default/signer-0"
		dying  = "default/signer-2"
	)
	c := startCluster(t, "--validators", "2", "--shared", "3")
	validator := c.startValidator(t, "signer-2")
	first := c.leader(t, -1)
	b := newTab(t, c.Nodes[(first+1)%3].API)
	b.screen(1280, "light")
	b.signIn(c.AdminToken)
	b.awaitDone(dying, *calmEpochs)

	require.NoError(t, syscall.Kill(c.Nodes[first].PID, syscall.SIGKILL))
	leaders := fmt.Sprintf("n%d,n%d", first+1, c.leader(t, first)+1)
	b.awaitDone(dying, 2*(*calmEpochs)+2)
	b.await(fmt.Sprintf(
		`[...document.querySelectorAll(".broad .term text")].map(e => e.textContent).join().endsWith(%q)`,
		leaders))
	for _, row := range []string{pool, paused, dying} {
		b.seesRow(row, "d{5}r+ Working")
	}
	b.saveTop("grid")

	require.NoError(t, c.RestartStopped())
	b.sees("The cluster can lose 1 node")
	b.server = c.Nodes[first].API
	b.open("/ui/overview")
	b.awaitDone(dying, 1)
	b.must(c.client.Pause(t.Context(), wire.PauseRequest{
		Targets: wire.PauseTargets{Pods: []string{paused}},
		Reason:  "client upgrade",
	}))
	require.NoError(t, validator.Kill())
	for _, n := range c.Nodes {
		b.server = n.API
		b.open("/ui/overview")
		b.seesRow(dying, "dh?m+r+ Failing")
		b.seesRow(paused, "^[^m]*p+r* Paused")
		b.seesRow(pool, "^[^mp]*dr+ Working")
	}
	b.await(`document.querySelector("h1.s.warn, h1.s.bad")`)
	b.checkOutage("grid", "overview")
	b.readsCells(dying)
	b.click(dying)
	b.seesRow(dying, "m+r+ Failing")
	b.checkOutage("grid", "pod")
	b.clickOn(`document.querySelector("#keys .pubkey a")`)
	b.await(`location.pathname === "/ui/key" ` +
		`&& document.querySelector(".health .bad") && document.querySelector(".cells .is-missed")`)
	b.checkOutage("grid", "key")
	b.open("/ui/overview")
	b.click(pool)
	b.hasHeadline(pool)
	b.checkOutage("grid", "pool")
}
