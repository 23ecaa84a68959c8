package cluster

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/browser"
)

const pageAddress = "127.0.0.1:8470"

// inNetwork runs a function in the machine's network namespace. The sockets that it opens stay there.
func inNetwork[T any](pid string, open func() (T, error)) (result T, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so no other goroutine uses the thread
		var namespace *os.File
		if namespace, err = os.Open("/proc/" + pid + "/ns/net"); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			result, err = open()
		}
	}()
	<-done
	return result, err
}

// owner uses the web page of a machine in a browser, through a forwarded port.
type owner struct {
	*browser.Browser
	t           testing.TB
	nas, laptop *machine
	url, usb    string
	pid         atomic.Value // of the machine's process 1
}

func newOwner(nas, laptop *machine) *owner {
	o := newVisitor(nas, laptop)
	_, token, _ := strings.Cut(strings.TrimSpace(nas.holdfast("ui", "--listen", pageAddress, "--name", "olga")), "#")
	o.LogIn(o.url+"login#"+token, true)
	return o
}

// newVisitor does not log in.
func newVisitor(nas, laptop *machine) *owner {
	o := &owner{t: nas.lab.t, nas: nas, laptop: laptop}
	o.pid.Store(nas.running().pid())
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: pageAddress})
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	proxy.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return inNetwork(o.pid.Load().(string), func() (net.Conn, error) { return net.Dial("tcp", pageAddress) })
	}}
	server := httptest.NewServer(proxy)
	o.t.Cleanup(server.Close)
	o.Browser, o.url = browser.Start(o.t), server.URL+"/"
	return o
}

// visit opens a page, and follows links.
func (o *owner) visit(page string, links ...string) {
	o.t.Helper()
	o.Open(o.url + page)
	for _, text := range links {
		if tab, isTab := strings.CutPrefix(text, "tab:"); isTab {
			o.PressIn(".tabs a", tab)
			continue
		}
		o.AwaitReloading(text)
		o.Press(text)
	}
}

// submit fills in pairs of names and values, presses the next button with a text, and waits for the response.
func (o *owner) submit(form, button, response string, fields ...string) {
	o.t.Helper()
	for pair := range slices.Chunk(fields, 2) {
		o.Type(fmt.Sprintf("%s [name=%q]", form, pair[0]), pair[1])
	}
	o.Press(button)
	o.shows(response)
}

// choose selects a radio button or a checkbox, of which the Tab key reaches only one in each group.
func (o *owner) choose(selector string) {
	o.t.Helper()
	browser.Evaluate[bool](o.Browser, fmt.Sprintf("document.querySelector(%q).checked = true", selector))
}

// shows checks the current page without waiting.
func (o *owner) shows(text string) {
	o.t.Helper()
	if shown := o.textOf("main"); !strings.Contains(shown, text) {
		o.t.Fatalf("the page lacks %q:\n%s", text, shown)
	}
}

func (o *owner) textOf(selector string) string {
	o.t.Helper()
	return browser.Evaluate[string](o.Browser, fmt.Sprintf("document.querySelector(%q).innerText", selector))
}

// awaitJob waits for the end of the newest task, and returns its description.
func (o *owner) awaitJob() (text string) {
	o.t.Helper()
	o.nas.lab.eventually(settleLimit, "the task finishes", func() (bool, string) {
		o.visit("backups")
		text = o.textOf("#tasks li")
		return !strings.Contains(text, "Running"), text
	})
	if !strings.Contains(text, "Finished") {
		o.t.Fatalf("the task has failed: %s", text)
	}
	return text
}

// download follows the first link with a text, and returns the file.
func (o *owner) download(link string) string {
	o.t.Helper()
	data, err := hex.DecodeString(browser.Evaluate[string](o.Browser, fmt.Sprintf(`(async () => {
		const response = await fetch([...document.links].find(a => a.innerText.includes(%q)).href);
		if (!response.headers.get("Content-Disposition")?.startsWith("attachment")) throw new Error(await response.text());
		return Array.from(new Uint8Array(await response.arrayBuffer()), b => b.toString(16).padStart(2, "0")).join("");
	})()`, link)))
	o.nas.lab.must(err)
	return string(data)
}
