// Package browser drives Chromium, for the tests of the web page in this folder and for its
// benchmark.
package browser

import (
	"context"
	"fmt"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/keysteward/keysteward/cluster/await"
)

// Start runs Chromium until stop is called. It can reach nothing but 127.0.0.1 and localhost, which
// count as two sites.
func Start(ctx context.Context) (tab context.Context, stop func(), err error) {
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath("chromium"), chromedp.DisableGPU, chromedp.WindowSize(1440, 900),
		chromedp.StartTimeout(Patience),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"))
	allocator, stopAllocator := chromedp.NewExecAllocator(ctx, options...)
	tab, stopTab := chromedp.NewContext(allocator)
	stop = func() { stopTab(); stopAllocator() }
	if err := chromedp.Do(tab); err != nil {
		stop()
		return nil, nil, fmt.Errorf("start chromium: %w", err)
	}
	return tab, stop, nil
}

// Patience is the timeout of each step in the browser.
const Patience = 2 * time.Minute

// Run is [chromedp.Run] within [Patience].
func Run[T any](tab context.Context, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(tab, Patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

// Evaluate returns the value of a JavaScript expression or promise.
func Evaluate[T any](tab context.Context, expression string) (T, error) {
	return Run(tab, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Await waits until a document is loaded in which the expression is true.
func Await(tab context.Context, expression string) error {
	return await.For(tab, Patience, fmt.Errorf("still false: %s", expression), func() bool {
		// The error is ignored, because the evaluation fails during a navigation.
		holds, _ := Evaluate[bool](tab, `document.readyState === "complete" && Boolean(`+expression+`)`)
		return holds
	})
}

// SignIn submits the sign-in form that the tab shows.
func SignIn(tab context.Context, token string) error {
	const submit = `document.forms[0].token.value = %q, document.forms[0].requestSubmit(), true`
	if _, err := Evaluate[bool](tab, fmt.Sprintf(submit, token)); err != nil {
		return fmt.Errorf("sign in: %w", err)
	}
	return Await(tab, `document.querySelector(".menu")`)
}
