package operator

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	chromium "github.com/holdfast-storage/holdfast/tests/harness/browser"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

func enableWebPage(t *testing.T, b bed) {
	if _, err := b.pluginOutput(t, "", "ui"); err == nil || !strings.Contains(err.Error(), "patch cephclusters.holdfast.io ceph") {
		t.Errorf("while the page is disabled: %v", err)
	}
	b.patchSpec(t, `{"dashboard": {"enabled": true}}`)
}

// browser is logged in through the port that `kubectl holdfast ui` forwards.
type browser struct {
	*http.Client

	url string
}

// logIn accepts only the certificate whose fingerprint the command prints.
func (b bed) logIn(t *testing.T) browser {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Symlink(filepath.Join(b.Repo, "bin", "holdfast"), filepath.Join(dir, "kubectl-holdfast")))
	output, err := os.Create(filepath.Join(dir, "output"))
	must(t, err)
	defer output.Close()
	plugin, err := command.Start(b.PluginCommand(dir, "holdfast", "ui", "--name=minji", "--output=json"), output)
	must(t, err)
	t.Cleanup(func() {
		must(t, syscall.Kill(-plugin.Pid, syscall.SIGINT)) // like a terminal, which signals the whole group
		if state, err := plugin.Wait(); err != nil || !state.Success() {
			t.Errorf("after an interrupt: %v, %v", state, err)
		}
	})
	var login struct {
		Link, URL   string
		Fingerprint string `json:"certificate_sha256"`
	}
	eventually(t, "a login link", func() (bool, string) {
		text, err := os.ReadFile(output.Name())
		must(t, err)
		_, object, _ := strings.Cut(string(text), "{")
		return json.NewDecoder(strings.NewReader("{"+object)).Decode(&login) == nil, string(text)
	})
	jar, err := cookiejar.New(nil)
	must(t, err)
	pinned := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(c tls.ConnectionState) error { // pinned
		if got := fmt.Sprintf("%X", sha256.Sum256(c.PeerCertificates[0].Raw)); got != strings.ReplaceAll(login.Fingerprint, ":", "") {
			return fmt.Errorf("the certificate is %s, not %s", got, login.Fingerprint)
		}
		return nil
	}}
	transport := &http.Transport{DialContext: cluster.DialBesideKubectl, TLSClientConfig: pinned}
	t.Cleanup(transport.CloseIdleConnections)
	page := browser{&http.Client{Jar: jar, Timeout: time.Minute, Transport: transport}, login.URL}
	if text, err := page.request(t, "login", url.Values{"link": {login.Link}}); err != nil || !strings.Contains(text, "minji") {
		t.Fatalf("log in: %v: %s", err, text)
	}
	return page
}

// useChromium lends the login to a real browser, which cannot enter kubectl's network itself.
func (p browser) useChromium(t *testing.T) {
	target, err := url.Parse(p.url)
	must(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: p.Transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		for _, cookie := range p.Jar.Cookies(target) {
			r.Out.AddCookie(cookie)
		}
	}})
	t.Cleanup(proxy.Close)
	b := chromium.Start(t)
	b.Open(proxy.URL)
	for _, page := range [][2]string{{"Disks", "osd.3"}, {"Cluster", "OSDs by host"}, {"Storage", "StorageClasses"}, {"Settings", "Logins"}} {
		b.PressIn("nav a", page[0])
		b.Await(page[1])
	}
	b.Press("Log out all users")
	b.Await("kubectl holdfast")
	b.Await("Nothing was changed yet")
}

// request posts the form, or gets the page if the form is nil.
func (p browser) request(t *testing.T, path string, form url.Values) (string, error) {
	t.Helper()
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(t.Context(), method, p.url+path, strings.NewReader(form.Encode()))
	must(t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := p.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s /%s: %s", method, path, response.Status)
	}
	return html.UnescapeString(string(text)), err
}

// await waits until a page contains all the given texts. A text that starts with "!" must instead be absent.
func (p browser) await(t *testing.T, path string, texts ...string) {
	t.Helper()
	eventually(t, fmt.Sprintf("the page /%s with %q", path, texts), func() (bool, string) {
		shown, err := p.request(t, path, nil)
		ok := err == nil
		for _, text := range texts {
			text, absent := strings.CutPrefix(text, "!")
			ok = ok && strings.Contains(shown, text) != absent
		}
		return ok, fmt.Sprint(shown, err)
	})
}

// awaitDisks waits until all nodes report, and the given number of OSDs is shown on their disks.
func (b bed) awaitDisks(t *testing.T, page browser, osds int) {
	t.Helper()
	texts := append(b.NodeNames(), `!class="node old"`)
	for id := range osds {
		texts = append(texts, fmt.Sprint("osd.", id))
	}
	page.await(t, "disks", texts...)
}

func testWebPage(t *testing.T, b bed) {
	page := b.logIn(t)
	b.awaitDisks(t, page, 2)
	page.await(t, "", "Safe<", "Working<")
	page.await(t, "storage", "kube-registry/kube-registry", "StorageClasses: ")
	page.await(t, "backups", "no backup", "kind: VolumeProtection")
	page.await(t, "shares", "No volume is shared", "kind: Share")
	page.await(t, "logs", "ceph-mon-", `<ol class="log"`)
	page.await(t, "graphs", "Slowest OSD")
}

func testWebPageAfterGrowth(t *testing.T, b bed) {
	page := b.logIn(t)
	b.awaitDisks(t, page, 6)
	page.useChromium(t)
	_, err := b.pluginOutput(t, "", "ui", "logout", "--all")
	must(t, err)
	page.await(t, "disks", `id="login"`) // from a new pod, through the same local port
	b.patchSpec(t, `{"dashboard": null}`)
	eventually(t, "the removal of the page", func() (bool, string) {
		left := b.kubectl(t, "get", "deployments,services,secrets", "--output=name")
		return !strings.Contains(left, "/ceph-ui"), left
	})
}
