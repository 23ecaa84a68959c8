package web_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/control/notify/notifytest"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// user has a browser, and servers beside the cluster.
type user struct {
	cluster
	*browser.Browser
	url, rest, mount string
	mail             *notifytest.Server
}

func TestPageWithServersAndFaults(t *testing.T) {
	u := &user{cluster: cluster{t, scratch.Dir(t, "web-faults")}, mail: notifytest.MailServer(t, notify.StartTLS, "PLAIN")}
	u.rest, u.mount = "http://"+restictest.Serve(t, t.TempDir())+"/", t.TempDir()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	u.must(os.WriteFile(ca, []byte(u.mail.CA), 0o644))
	t.Setenv("SSL_CERT_FILE", ca)
	realceph.Own(t, u.dir, "--osds", "2", "--osd-size", "3GiB", "--s3", "--s3-listen", port.Free(t))
	link := u.run("ui", "--listen", port.Free(t))
	u.url, _, _ = strings.Cut(link, "login#")
	u.Browser = browser.Start(t)
	u.LogIn(link, true)
	for _, step := range []func(){
		u.sendMail, u.backUpToREST, u.restoreSparseFile, u.backUpToS3, u.reuseName, u.rollBackUnderAForm, u.unmountHeldVolume, u.refuseForms,
		u.stopGateway, u.stopOSD,
	} {
		step()
	}
}

func (u *user) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u *user) text() string {
	return browser.Evaluate[string](u.Browser, "document.querySelector('main').innerText")
}

// visit opens a page, and follows links.
func (u *user) visit(page string, links ...string) {
	u.t.Helper()
	u.Open(u.url + page)
	for _, text := range links {
		u.AwaitReloading(text)
		u.Press(text)
	}
}

// submit fills in pairs of names and values, and checks the response.
func (u *user) submit(form, button, response string, fields ...string) {
	u.t.Helper()
	for pair := range slices.Chunk(fields, 2) {
		u.Type(fmt.Sprintf("%s [name=%q]", form, pair[0]), pair[1])
	}
	u.PressIn(form+" button", button)
	if shown := u.text(); !strings.Contains(shown, response) {
		u.t.Fatalf("the page lacks %q:\n%s", response, shown)
	}
}

func (u *user) deleteVolume(name string) {
	u.t.Helper()
	u.visit("storage", name)
	u.PressIn(".tabs a", "Manage")
	u.Press("Delete volume")
	u.submit("", "Delete volume", "The volume was deleted", "confirmation", name)
}

func (u *user) sendMail() {
	u.visit("settings")
	u.Toggle("summary", "By mail")
	u.submit("#mail", "Add target", "The target was added", "name", "admins", "address", u.mail.Address, "from", "nas@example.org",
		"to", "Ann Lee <ann@example.org>", "login", "nas", "key", "a wrong password")
	u.submit("", "Send a test", "Delivery fails")
	u.visit("")
	u.Await("HF-NOTIFY-FAILING")
	u.visit("settings", "Change")
	u.submit("#edit", "Save target", "The target was changed", "key", notifytest.Password)
	u.submit("", "Send a test", "accepted the test message")
	if len(u.mail.Deliveries()) == 0 {
		u.t.Error("no mail has arrived")
	}
	u.submit("", "Remove", "ann@example.org> gets nothing more")
	u.submit("#question", "Confirm", "No one is notified")
}

func (u *user) addREST(response, password string) {
	u.visit("backups")
	u.Toggle("summary", "A REST server")
	u.submit("#rest", "Add target", response, "name", "rest", "address", u.rest, "password", password)
}

func (u *user) backUpToREST() {
	u.run("volume", "create", "docs", "--type", "cephfs", "--size", "100MiB")
	u.run("volume", "mount", "docs", u.mount)
	u.must(exec.Command("sh", "-ec", `cd "$0"; head -c 90M /dev/urandom > large; sync large`, u.mount).Run())
	u.run("volume", "umount", "docs")
	u.addREST("Save this password", "")
	password := browser.Evaluate[string](u.Browser, "document.getElementById('password').innerText")
	u.visit("storage", "docs")
	u.PressIn(".tabs a", "Backups")
	u.Press("Back up to rest now")
	u.Await("Finished")
	u.visit("confirm?verb=remove-backup-target&target=rest")
	u.submit("", "Remove target", "The target was removed", "confirmation", "rest")
	u.addREST("Enter the password of its backups", "")
	u.addREST("The target was added", password)
	u.Await("1 volume has a backup, but no schedule")
}

func (u *user) restoreSparseFile() {
	u.run("volume", "create", "sparse", "--size", "100MiB")
	u.run("volume", "mount", "sparse", u.mount)
	u.must(exec.Command("sh", "-ec", `cd "$0"; truncate -s 200M image; echo end >> image`, u.mount).Run())
	u.run("volume", "umount", "sparse")
	u.run("backup", "run", "sparse", "--to", "rest")
	u.deleteVolume("sparse")
	u.visit("backup-list?target=rest&name=sparse", "Browse")
	u.submit("", "Restore as a new volume", "The task has started", "name", "sparse")
	u.Await("Finished")
	u.visit("backups")
	u.Await("Only earlier backups")
	u.run("volume", "mount", "sparse", u.mount)
	u.must(exec.Command("sh", "-ec", `tail -c 4 "$0"/image | grep -q end`, u.mount).Run())
	u.run("volume", "umount", "sparse")
}

func (u *user) backUpToS3() {
	u.visit("buckets")
	u.submit("#add-bucket-user", "Add user", "Save the key of nas", "name", "nas")
	field := func(id string) string {
		return browser.Evaluate[string](u.Browser, "document.getElementById('"+id+"').innerText")
	}
	endpoint, id, key := regexp.MustCompile(`http\S+`).FindString(u.text()), field("key-id"), field("key")
	u.submit("#create-bucket", "Create bucket", "look like an IP address", "name", "10.0.0.1")
	u.submit("#create-bucket", "Create bucket", "The bucket was created", "name", "backups")
	u.visit("backups")
	u.Toggle("summary", "An S3 bucket")
	u.submit("#s3", "Add target", "Save this password", "name", "cloud", "address", endpoint+"/backups", "login", id, "key", key)
	u.run("volume", "create", "small", "--type", "cephfs", "--size", "16MiB")
	u.visit("storage", "small")
	u.PressIn(".tabs a", "Backups")
	u.Press("Back up to cloud now")
	u.Await("Finished")
}

func (u *user) reuseName() {
	for _, volume := range []string{"small", "docs"} {
		u.visit("storage", volume)
		u.submit("", "Take snapshot", "The snapshot was taken", "name", "before")
	}
	u.Await("docs-before")
	u.deleteVolume("small")
	u.run("volume", "create", "small", "--type", "cephfs", "--size", "16MiB")
	if status := u.run("backup", "status"); strings.Contains(status, "small") {
		u.t.Errorf("the new volume has the old one's backups:\n%s", status)
	}
	u.visit("storage")
	u.Await("small (deleted)")
}

func (u *user) rollBackUnderAForm() {
	u.visit("storage", "sparse")
	u.run("volume", "snapshot", "create", "sparse", "first")
	var preview struct{ Token string }
	u.must(json.Unmarshal([]byte(u.run("volume", "rollback", "sparse", "--to", "first", "--dry-run", "-o", "json")), &preview))
	u.run("volume", "rollback", "sparse", "--to", "first", "--token", preview.Token)
	u.submit("", "Take snapshot", "The snapshot was taken", "name", "second")
}

// unmountHeldVolume plays a container, which has the volume at a path of its own in another mount namespace.
func (u *user) unmountHeldVolume() {
	point := filepath.Join(model.MountRoot, "sparse")
	defer os.Remove(model.MountRoot) // if it is empty
	defer os.Remove(point)
	u.visit("storage", "sparse")
	u.submit("", "Mount below", "The volume was mounted")
	holder := exec.Command("unshare", "-m", "--propagation=private", "sh", "-ec", `mount --bind "$0" "$1"; echo; exec sleep 600`,
		point, u.t.TempDir())
	started, err := holder.StdoutPipe()
	u.must(err)
	u.must(holder.Start())
	defer holder.Process.Kill()
	_, err = started.Read(make([]byte, 1))
	u.must(err)
	out, _ := exec.Command(realceph.Binary(u.t, "holdfast"), "--data-dir", u.dir, "volume", "umount", "sparse").CombinedOutput()
	if want := fmt.Sprintf("process %d (sleep)", holder.Process.Pid); !strings.Contains(string(out), want) {
		u.t.Errorf("the unmount does not name %s: %s", want, out)
	}
	u.visit("storage", "sparse")
	u.AwaitReloading("its unmount is not finished")
	u.submit("", "Unmount", "(sleep) has the volume mounted")
	_, _ = holder.Process.Kill(), holder.Wait()
	u.submit("", "Unmount", "The volume was unmounted")
}

// refuseForms sends what users get wrong, and wants a next step without a flag.
func (u *user) refuseForms() {
	u.run("volume", "protect", "docs", "--backups", "daily=2", "--to", "rest")
	const hook, target = "verb=add-target&kind=webhook&name=hook&", "verb=add-backup-target&name=new&"
	for _, form := range []string{
		hook + "type=gotify&address=https://127.0.0.1:1/", hook + "type=json&address=http://example.invalid/",
		target + "kind=rest&address=http://a:b@127.0.0.1:1/", target + "kind=rest&password=secret&address=" + u.rest + "empty/",
		target + "kind=directory&address=/mnt/holdfast-no-disk", "verb=remove-backup-target&target=rest&confirmation=rest",
		"verb=add-share&kind=NFS&name=docs2&size=1&unit=GiB", "verb=add-share&kind=SMB&name=docs2&size=1&unit=GiB",
		"verb=start-maintenance&node=nas",
	} {
		refusal := browser.Evaluate[string](u.Browser, fmt.Sprintf(`(async () => {
			const html = await (await fetch("events", {method: "POST", body: new URLSearchParams(%q)})).text();
			const banner = new DOMParser().parseFromString(html, "text/html").querySelector(".banner.bad");
			return (banner?.querySelector("p > b") ? "advised " : "") + (banner?.textContent ?? html);
		})()`, form))
		if !strings.HasPrefix(refusal, "advised") || strings.Contains(refusal, " --") {
			u.t.Errorf("%s is refused with: %.500s", form, refusal)
		}
	}
}

func (u *user) stopGateway() {
	pid := u.pid("rgw.a")
	if pid == 0 {
		u.t.Fatalf("the gateway is not running:\n%s", u.run("status"))
	}
	u.must(syscall.Kill(pid, syscall.SIGSTOP))
	browser.Evaluate[bool](u.Browser, fmt.Sprintf("Boolean(location.href = %q)", u.url+"buckets"))
	u.t.Logf("the page named the gateway after %s", u.Await("The S3 gateway has not responded yet").Round(time.Second))
	u.must(syscall.Kill(pid, syscall.SIGCONT))
	u.Await("Users of S3")
}

func (u *user) figure(pattern string) storage.Bytes {
	u.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(u.text())
	if found == nil {
		u.t.Fatalf("the page lacks %s:\n%s", pattern, u.text())
	}
	size, err := storage.ParseBytes(found[1])
	u.must(err)
	return size
}

func (u *user) stopOSD() {
	u.visit("graphs")
	if rate := u.figure(`Written\s.*highest (.+)/s`); rate < 512*storage.KiB { // 90 MiB within two minutes
		u.t.Errorf("the highest rate of writes is %s/s", rate)
	}
	const stored = `([\d.]+ \w+)\s+your data`
	u.visit("")
	before := u.figure(stored)
	defer hide(u.t, filepath.Join(u.dir, "osd.1"))()
	u.kill("osd.1")
	u.Await("Some copies are missing")
	if after := u.figure(stored); after > before+before/4 || after < before-before/4 {
		u.t.Errorf("the data had %s with both OSDs, and has %s with one", before, after)
	}
}
