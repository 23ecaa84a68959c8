// Package web_test uses the web page of a real single-machine cluster in a real browser.
package web_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

type cluster struct {
	t   *testing.T
	dir string
}

func (c cluster) run(args ...string) string {
	c.t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(c.t.Context(), realceph.Binary(c.t, "holdfast"), append([]string{"--data-dir", c.dir}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("holdfast %s: %v\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return strings.TrimSpace(string(out))
}

// pid returns 0 if the daemon is not running.
func (c cluster) pid(daemon string) int {
	c.t.Helper()
	var status statusapi.Status
	if err := json.Unmarshal([]byte(c.run("status", "-o", "json")), &status); err != nil {
		c.t.Fatal(err)
	}
	for _, d := range status.Daemons {
		if d.Name == daemon {
			return d.PID
		}
	}
	return 0
}

func (c cluster) kill(daemon string) {
	c.t.Helper()
	pid := c.pid(daemon)
	if pid == 0 {
		c.t.Fatalf("%s is not running", daemon)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		c.t.Fatal(err)
	}
}

func TestThePageOfASingleMachine(t *testing.T) {
	c := cluster{t, scratch.Dir(t, "web")}
	realceph.Own(t, c.dir, "--agent=true", "--osds", "2", "--osd-size", "1GiB")
	if c.pid("ui") != 0 {
		t.Error("the page runs although nobody asked for it")
	}
	b, link := browser.Start(t), c.run("ui", "--listen", port.Free(t))
	url, _, _ := strings.Cut(link, "login#")
	c.checkUnprivileged()
	b.LogIn(link, true)
	b.Await("can still be stored")

	t.Log("volumes, with JavaScript")
	c.useVolume(b, "<i>사진</i>")
	if n := browser.Evaluate[int](b, "document.querySelectorAll('i').length"); n > 0 {
		t.Errorf("a volume's name became %d elements", n)
	}

	t.Log("a dead OSD shows without a reload")
	b.Open(url + "cluster")
	b.Await("2 OSDs are up")
	browser.Evaluate[bool](b, "window.sameDocument = true")
	store := filepath.Join(c.dir, "osd.1")
	restore := hide(t, store)
	c.kill("osd.1")
	t.Logf("the page showed the dead OSD after %s; the aim is 15 s", b.Await("1 of 2 OSDs is down").Round(time.Second/10))
	if !browser.Evaluate[bool](b, "'sameDocument' in window") {
		t.Error("the page was reloaded")
	}
	restore()

	t.Log("the login outlives the page's process, and the page and its events return after a restart of the cluster")
	c.run("down")
	b.Await("This page has lost its connection")
	c.run("up")
	b.Await("2 OSDs are up")
	b.Press("Events")
	b.Await("Problem: An OSD is down")
	b.Await("created volume <i>사진</i>")

	t.Log("logout")
	c.run("ui", "logout", "--all")
	b.Await("Or paste the link here")

	t.Log("behind a reverse proxy with TLS, below a path, and without JavaScript")
	target, _ := neturl.Parse(url)
	proxy := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(target))
	defer proxy.Close()
	link = c.run("ui", "--url", proxy.URL+"/tools/storage/", "--trust-proxy", "127.0.0.1")
	b.DisableScript()
	b.LogIn(link, false)
	b.Await("Without JavaScript")
	c.useVolume(b, "plain")

	c.run("ui", "stop")
	if c.pid("ui") != 0 {
		t.Error("the page still runs after `holdfast ui stop`")
	}
}

// hide keeps an OSD from restarting until the returned function is called.
func hide(t *testing.T, store string) (restore func()) {
	if err := os.Rename(filepath.Join(store, "fsid"), filepath.Join(store, "fsid.hidden")); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Rename(filepath.Join(store, "fsid.hidden"), filepath.Join(store, "fsid")); err != nil {
			t.Fatal(err)
		}
	}
}

func (c cluster) checkUnprivileged() {
	c.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.pid("ui")))
	for _, want := range []string{"Uid:\t65534\t65534\t65534\t65534", "Gid:\t65534\t65534\t65534\t65534", "CapEff:\t0000000000000000"} {
		if !strings.Contains(string(status), want) {
			c.t.Errorf("the page's process lacks %q: %v\n%s", want, err, status)
		}
	}
	if info, err := os.Stat(filepath.Join(c.dir, "ui")); err != nil || info.Mode().Perm() != 0o700 {
		c.t.Errorf("other processes of that user can reach the session key: %v, %v", info, err)
	}
}

// useVolume creates, grows and snapshots a volume by the keyboard alone.
func (c cluster) useVolume(b *browser.Browser, name string) {
	c.t.Helper()
	b.Press("Storage")
	b.Toggle("[name=type]", "")
	b.Type("[name=name]", name)
	b.Type("[name=size]", "1")
	b.Press("Create volume")
	b.Await("The volume was created")
	b.Press("Storage")
	b.AwaitReloading(name)
	b.Press(name)
	b.Press("Manage")
	b.Type("[name=size]", "0.5")
	b.Press("Grow volume")
	b.Await("volumes cannot shrink")
	b.Type("[name=size]", "2")
	b.Press("Grow volume")
	b.Await("not enough to fill 2 GiB")
	browser.Evaluate[bool](b, "document.querySelector('[name=beyond-free-space]').checked = true")
	b.Press("Grow volume")
	b.Await("The volume was expanded")
	b.Press("Snapshots")
	b.Type("[name=name]", "copy of "+name)
	b.Press("Take snapshot")
	b.AwaitReloading("copy of " + name)
	if shown := c.run("volume", "show", name); !strings.Contains(shown, "2 GiB") {
		c.t.Errorf("the volume was not expanded:\n%s", shown)
	}
}
