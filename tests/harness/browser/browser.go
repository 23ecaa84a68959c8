// Package browser drives a real Chromium for the tests of the web page.
package browser

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// stepTimeout limits one step. It is long because the machine may be busy.
const stepTimeout = 3 * time.Minute

// Browser is a Chromium with one tab and an empty profile.
type Browser struct {
	t   testing.TB
	ctx context.Context
}

// Start starts the Chromium in $HOLDFAST_CHROMIUM or on the PATH. It accepts any certificate, and stops when the test ends.
func Start(t testing.TB) *Browser {
	t.Helper()
	path, err := exec.LookPath(cmp.Or(os.Getenv("HOLDFAST_CHROMIUM"), "chromium"))
	if err != nil {
		tier.Missing(t, "needs chromium: run tests/deps.sh browser")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.DisableGPU, chromedp.IgnoreCertErrors,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"), chromedp.Flag("lang", "en-US"),
		chromedp.StartTimeout(stepTimeout), chromedp.WSURLReadTimeout(stepTimeout))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, stopAllocator := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, stop := chromedp.NewContext(allocator)
	t.Cleanup(func() { stop(); stopAllocator() })
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(1280, 800)); err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	return &Browser{t, ctx}
}

func run[T any](b *Browser, what string, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	if err != nil {
		text, _ := b.text()
		b.t.Fatalf("%s: %v\nthe page shows:\n%s", what, err, text)
	}
	return result
}

func (b *Browser) do(what string, step func(context.Context) error) {
	b.t.Helper()
	run(b, what, chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error { return step(ctx) }))
}

// Open loads a URL.
func (b *Browser) Open(url string) {
	b.t.Helper()
	run(b, "open a page", chromedp.Navigate(url))
	b.awaitDetails()
}

// awaitDetails waits while a page reloads itself for its data.
func (b *Browser) awaitDetails() {
	b.t.Helper()
	const loaded = `document.readyState === "complete" && !document.querySelector("#pending:not(:has(a))")`
	b.do("wait for the page's data", func(ctx context.Context) error {
		return wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
			done, _ := chromedp.Run(ctx, chromedp.Evaluate[bool](loaded)) // fails while a page loads
			return done, nil
		})
	})
}

// DisableScript turns JavaScript off for the pages that are loaded from now on.
func (b *Browser) DisableScript() {
	b.t.Helper()
	b.do("disable JavaScript", func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true})
		return err
	})
}

// Look sets the window's width, and the system's colour scheme: light or dark.
func (b *Browser) Look(width int64, scheme string) {
	b.t.Helper()
	run(b, "resize the window", chromedp.EmulateViewport(width, 800))
	b.do("set the colour scheme", func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		return err
	})
}

// Evaluate returns the value of a JavaScript expression, or of its promise. It also works while the page's script is disabled.
func Evaluate[T any](b *Browser, expression string) T {
	b.t.Helper()
	return run(b, "evaluate "+expression[:min(len(expression), 80)], chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

func (b *Browser) text() (string, error) {
	ctx, cancel := context.WithTimeout(b.ctx, 20*time.Second)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[string]("document.body.innerText"))
}

// Await waits until the page shows a text, without reloading it, and returns how long that took.
func (b *Browser) Await(want string) time.Duration {
	b.t.Helper()
	started := time.Now()
	b.do(fmt.Sprintf("wait for %q", want), func(ctx context.Context) error {
		return wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
			text, _ := b.text() // fails while a new page loads
			return strings.Contains(text, want), nil
		})
	})
	return time.Since(started)
}

// AwaitReloading is like Await, for a page without JavaScript.
func (b *Browser) AwaitReloading(want string) {
	b.t.Helper()
	if text, _ := b.text(); strings.Contains(text, want) {
		return
	}
	url, _, _ := strings.Cut(run(b, "read the URL", chromedp.Location()), "#") // with a fragment, the browser would only scroll
	b.do(fmt.Sprintf("reload until %q", want), func(ctx context.Context) error {
		return wait.Until(ctx, time.Second, func() (bool, error) {
			err := chromedp.Do(ctx, chromedp.Navigate(url))
			text, _ := b.text()
			return strings.Contains(text, want), err
		})
	})
}

// focus moves the focus to the first element that matches a selector and contains a text, by pressing Tab as a keyboard user does.
func (b *Browser) focus(selector, text string) {
	b.t.Helper()
	b.Await(text)
	focused := fmt.Sprintf("document.activeElement.matches(%q) && document.activeElement.innerText.includes(%q)", selector, text)
	for range 200 {
		if Evaluate[bool](b, focused) {
			return
		}
		run(b, "press Tab", chromedp.KeyEvent("\t"))
	}
	shown, _ := b.text()
	b.t.Fatalf("the Tab key does not reach %s with the text %q:\n%s", selector, text, shown)
}

// Press activates the link or button with a text by the keyboard, and waits for the next page.
func (b *Browser) Press(text string) {
	b.t.Helper()
	b.PressIn("a, button", text)
}

// PressIn is like Press, among the elements that match a selector.
func (b *Browser) PressIn(selector, text string) {
	b.t.Helper()
	b.focus(selector, text)
	b.do("press "+text, func(ctx context.Context) error {
		_, err := chromedp.RunResponse(ctx, chromedp.KeyEvent("\r"))
		return err
	})
	b.awaitDetails()
}

// Type replaces the text of a field by the keyboard. In a menu, it selects the entry that starts with the text.
func (b *Browser) Type(selector, text string) {
	b.t.Helper()
	b.focus(selector, "")
	Evaluate[bool](b, "(document.activeElement.value = '') === ''")
	run(b, "type into "+selector, chromedp.KeyEvent(text))
}

// Toggle presses the space bar on a checkbox, or on the summary with a text.
func (b *Browser) Toggle(selector, text string) {
	b.t.Helper()
	b.focus(selector, text)
	run(b, "press the space bar", chromedp.KeyEvent(" "))
}

// LogIn opens a login link. Without JavaScript it pastes the link, as the page asks.
func (b *Browser) LogIn(link string, script bool) {
	b.t.Helper()
	if script {
		b.Open("about:blank")
		Evaluate[bool](b, fmt.Sprintf("Boolean(location.href = %q)", link))
	} else {
		b.Open(link)
		Evaluate[string](b, fmt.Sprintf("document.querySelector('[name=link]').value = %q", link))
		b.Press("Log in")
	}
	b.do("wait for the login", func(ctx context.Context) error {
		return wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
			found, _ := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean(document.querySelector('nav'))")) // fails while a page loads
			return found, nil
		})
	})
}

// Screenshot writes the whole page as a PNG file.
func (b *Browser) Screenshot(path string) {
	b.t.Helper()
	height := Evaluate[int64](b, "document.documentElement.scrollHeight")
	width := Evaluate[int64](b, "innerWidth")
	run(b, "resize the window", chromedp.EmulateViewport(width, height))
	png := run(b, "take a screenshot", chromedp.CaptureScreenshot())
	run(b, "resize the window", chromedp.EmulateViewport(width, 800))
	if err := os.WriteFile(path, png, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// Violations runs axe-core on the page, for WCAG 2.2 AA and axe's best practices.
func (b *Browser) Violations() []string {
	b.t.Helper()
	if out, err := exec.CommandContext(b.ctx, checkout.Path("tests/harness/browser/axe.sh")).CombinedOutput(); err != nil {
		tier.Missing(b.t, fmt.Sprintf("needs axe-core: %v: %s", err, out))
	}
	cache, _ := os.UserCacheDir()
	axe, err := os.ReadFile(filepath.Join(cache, "holdfast", "axe-core", "axe.min.js"))
	if err != nil {
		b.t.Fatal(err)
	}
	if !Evaluate[bool](b, "'axe' in window") {
		Evaluate[bool](b, string(axe)+"\n;true")
	}
	return Evaluate[[]string](b, `axe.run({runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"], preload: false,
		resultTypes: ["violations"]}).then(r => r.violations.map(v => v.id + ": " + v.nodes[0].html + " " + v.nodes[0].failureSummary))`)
}
