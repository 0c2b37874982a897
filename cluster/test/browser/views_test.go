//go:build integration

package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func withData(t *testing.T, role string) (*fixture, *tab) {
	t.Helper()
	f := newFixture(t)
	f.addPods()
	f.addClouds(t)
	b := newTab(t, f.url)
	b.signIn(f.token(role))
	return f, b
}

// zoneAfterMidnight returns a time zone in which the day began less than an hour ago. The fixture's
// times are from the day before there, so the page shows them at their widest, with a date.
func zoneAfterMidnight() string {
	hoursWest := time.Now().UTC().Hour()
	if hoursWest > 12 {
		hoursWest -= 24
	}
	return fmt.Sprintf("Etc/GMT%+d", hoursWest)
}

func TestViewsShowTheClustersState(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	b.checkViews("operator", map[string][]string{
		"overview":    {"need attention", "held by 3 pods", "4 of 6"},
		"assignments": {"4 active", "128.00", "Quarantined", markup},
		"deposits":    {"Daily limit", "Not in a block yet", "Not finalized yet", "3.40"},
		"clouds":      {"Waits for certificate", "Denied", "Expires", "Kubeconfig", markup},
		"key":         {"Seed index", "Timeline"},
		"cluster":     {"ks-0 leads"},
		"activity":    {"retail/cache", "the-admin"},
	})
	b.open("/ui/deposits")
	b.await(`document.querySelectorAll("#final + tbody .step time").length === 5`)
	b.open("/ui/clouds")
	require.Contains(t, b.value(`fetch(document.querySelector(".n [download]").href).then(r => r.text())`),
		"client-key-data")
	for _, width := range []int64{375, 820, 1280} {
		b.screen(width, "light")
		b.await(`[...document.querySelectorAll("#clouds a, ` +
			`nav a")].every(a => a.getBoundingClientRect().right <= innerWidth)`)
		b.check(fmt.Sprint("clouds-", width))
	}
	b.click("Request again")
	b.click("Update cloud")
	b.sees("is being updated", "Waits for request")

	b.signIn(f.token("viewer"))
	b.screen(375, "dark")
	b.must(chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{
		TimezoneID: zoneAfterMidnight(),
	}))
	b.checkViews("viewer-phone-dark", nil)
	b.open("/assignments?open=staging/teku-0")
	b.sees("Quarantined until", markup)
	b.click("teku-0")
	b.sees("Pod staging/teku-0", "Quarantined until", markup)
	require.NotRegexp(t, "Release keys…|Retire…", b.text())
	b.check("viewer-phone-dark-pod")
}

func TestFindAndReleaseWithKeyboard(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	b.must(chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{
		TimezoneID: "Asia/Kolkata",
	}))
	b.click("the-operator")
	b.press("\tD" + kb.Escape)
	b.open("/assignments")
	require.Equal(t, "dark", b.value(`getComputedStyle(document.body).colorScheme`), "the choice is kept")
	since := time.UnixMilli(f.View().Allocation("core", "lighthouse-0").GetSinceWallMs()).In(time.FixedZone("", 19800))
	require.Contains(t, b.value(`document.querySelector("#pods time").title`), since.Format("3:04:05"))

	b.press("/")
	b.await(`document.activeElement.id === "q"`)
	// The page searches whenever typing pauses, and "1" shows the key too, because it matches the
	// names of pods and nodes.
	const hasKey = `document.querySelector('#pods a[href="https://hoodi.beaconcha.in/validator/1200005"]')`
	b.press(kb.Backspace + "1") // chromedp types the slash although the page prevents that
	b.await(hasKey + ` && document.body.innerText.includes("lighthouse-0")`)
	b.press("200005")
	b.await(hasKey + ` && !document.body.innerText.includes("lighthouse-0")`)
	require.Equal(t, "1200005", b.value(`document.activeElement.value`))
	b.await(`(new MutationObserver(() => window.copied ` +
		`= true).observe(document.querySelector("#announce"), {childList: true}), true)`)
	b.clickOn(`document.querySelector("#pods .pubkey .copy")`)
	b.await("window.copied")
	b.press("/" + kb.Backspace)
	b.must(chromedp.Call(b.ctx, input.DispatchKeyEvent,
		input.DispatchKeyEventParams{Type: "keyDown", Commands: []string{"selectAll", "paste"}}))
	b.await(fmt.Sprintf(`document.querySelector(".push").search.includes("0x%x")`, pubkey(5)))
	b.check("dark-search")

	b.click("lighthouse-1")
	b.click("Release keys")
	b.sees("Quarantine 4 keys")
	b.press(kb.ArrowDown + "\tlighthouse")
	b.sees("4 validators can be slashed")
	b.await(`!document.querySelector("dialog form").checkValidity()`)
	b.check("dark-release")
	b.press("-1\r")
	b.sees("The keys were released", "It has no keys")
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, f.View().Key(pubkey(4)).GetState(), "it skips the quarantine")
}

func TestRowsStayWhileTheyAreRead(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "viewer")
	b.must(Run(b.ctx, chromedp.Navigate("data:text/html,<a href="+f.url+"/assignments>Link on another site</a>")))
	b.click("Link on another site")
	b.sees("Download CSV")
	f.request("core", "lighthouse-10", 1)
	b.await(`document.getElementById("pod-core/lighthouse-3").nextElementSibling.id === "pod-core/lighthouse-10"`)
	b.clickOn(`document.querySelector("[aria-label='Keys of lighthouse-0']")`)
	b.sees("has the keys as files")
	f.request("core", "also-new", 1)
	f.observe("core", "lighthouse-0", &fsmpb.PodObservation{
		Kind:   fsmpb.PodObservation_KIND_GONE,
		Code:   "force-deleted",
		Detail: markup,
	})
	b.sees("Show 1 new", "Reason: force-deleted, "+markup)
	b.await(`!document.getElementById("pod-core/also-new") ` +
		`&& document.activeElement.matches(".open:hover") && !document.images.length`)
	b.check("held-rows")
	b.click("Show 1 new")
	b.await(`document.getElementById("pod-core/also-new")`)
}

func TestPageWorksWithoutJavaScript(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	b.must(chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled,
		emulation.SetScriptExecutionDisabledParams{Value: true}))
	b.click("Assignments")
	b.sees("Download CSV", " UTC")
	b.click("lighthouse-0")
	b.click(fmt.Sprintf("0x%x", pubkey(0)[:3]))
	b.click("Retire")
	b.click("Reason")
	b.press(fmt.Sprintf("exited\t0x%x\r", pubkey(0)[:4]))
	b.sees("The key 0x", "was retired")
	require.Equal(t, fsmpb.KeyState_KEY_STATE_RETIRED, f.View().Key(pubkey(0)).GetState())
}

func TestPageWithAHundredThousandKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i := range 2000 {
		f.assign(fmt.Sprint("team-", i%20), fmt.Sprint("validator-", i), fmt.Sprint("kube-", i%100), 50)
	}
	b := newTab(t, f.url)
	b.signIn(f.token("operator"))
	b.checkViews("large", map[string][]string{
		"overview":    {"100,000"},
		"assignments": {"50 of 2,000 pods"},
		"deposits":    {"validator-1999"},
	})
	b.open(fmt.Sprint("/assignments?by=key&q=", firstValidator+99_999))
	b.sees("team-19/validator-1999")
	b.check("large-key")
	require.Equal(t, "100001",
		b.value(`fetch("/assignments.csv").then(r => r.text()).then(t => String(t.trim().split("\n").length))`))
}
