//go:build integration

package browser

import (
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

func TestDialogActsOnceIfItsButtonIsPressedAgain(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	b.open("/ui/pod?open=partner/prysm-0")
	b.click("Withdraw request")
	button := b.centerOf(`document.querySelector("dialog[open] .main")`)

	var posts atomic.Int64
	acted := make(chan struct{})
	pressedAgain := make(chan struct{})
	f.afterPost.Store(new(func() {
		if posts.Add(1) == 1 {
			close(acted)
			select {
			case <-pressedAgain:
			case <-t.Context().Done():
			}
		}
	}))
	b.must(Run(b.ctx, chromedp.MouseClickXY(button[0], button[1])))
	<-acted
	b.must(Run(b.ctx, chromedp.MouseClickXY(button[0], button[1], chromedp.ClickCount(2))))
	b.must(Run(b.ctx, chromedp.MouseClickXY(button[0], button[1])))
	close(pressedAgain)
	b.await(`!document.querySelector("dialog[open]")`)
	require.Contains(t, b.text(), "The request of partner/prysm-0 was withdrawn.")
	require.EqualValues(t, 1, posts.Load())
}
