//go:build integration

package browser

import (
	"testing"
)

func TestFoldedRowOpensByKeyboardAndStaysOpen(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.giveKey(t, "first")
	b := newTab(t, c.Nodes[0].API)
	b.signIn(c.AdminToken)
	b.open("/ui/activity")
	b.sees("default/first got 1 key", "1 deposit was signed")

	b.value(`document.querySelector(".fold summary").focus(); ""`)
	b.press("\r")
	b.sees("The deposit for key")
	b.value(`document.activeElement.blur(); ""`) // New rows wait while the table has the focus.
	c.giveKey(t, "second")
	b.sees("default/second got 1 key", "The deposit for key")
	b.await(`document.querySelectorAll(".fold[open]").length === 1`)
	b.check("activity-open")
	b.screen(375, "dark")
	b.check("activity-open-phone")
}
