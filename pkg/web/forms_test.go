package web

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// visitor follows redirects and keeps cookies, as a browser does.
type visitor struct {
	*site
	cookies map[string]string
	headers []string
	at      string
}

func (s *site) newVisitor(headers ...string) *visitor {
	return &visitor{site: s, cookies: map[string]string{}, headers: append(headers, "Sec-Fetch-Mode", "navigate")}
}

// open sends a form if the text of one is given.
func (b *visitor) open(target, form string) *httptest.ResponseRecorder {
	var values url.Values
	if form != "" {
		values, _ = url.ParseQuery(form)
	}
	var pairs []string
	for name, value := range b.cookies {
		pairs = append(pairs, name+"="+value)
	}
	b.at = strings.TrimSuffix(target, "#")
	w := b.request(b.at, values, append(b.headers, "Cookie", strings.Join(pairs, "; "))...)
	for _, c := range w.Result().Cookies() {
		b.cookies[c.Name] = c.Value
	}
	if w.Code == http.StatusSeeOther {
		return b.open(w.Header().Get("Location"), "")
	}
	if form != "" {
		b.t.Errorf("the response to a form is a page, to which the browser cannot go back: %s", target)
	}
	return w
}

func (b *visitor) useLink() *httptest.ResponseRecorder {
	return b.open("login", "link="+url.QueryEscape(b.link(origin, Admin)))
}

func (b *visitor) usePassword(name string) *httptest.ResponseRecorder {
	return b.open(cmp.Or(b.at, "login"), "name="+name+"&password="+examplePassword)
}

func protectedSite(t *testing.T) *site { return newSite(t, example{Overview: protectedCluster(t)}) }

func seenIn(t *testing.T, w *httptest.ResponseRecorder, form string) string {
	t.Helper()
	found := regexp.MustCompile(`(?s)id="` + form + `".*?name="seen" value="([^"]*)"`).FindStringSubmatch(w.Body.String())
	if found == nil {
		t.Fatalf("the form %s does not record what it has shown:\n%s", form, w.Body)
	}
	return html.UnescapeString(found[1])
}

func TestAnOutdatedFormShowsTheDifferenceAndKeepsItsInput(t *testing.T) {
	b, page := protectedSite(t).newVisitor(), "volume?id=v2&tab=schedule"
	b.useLink()
	seen := seenIn(t, b.open(page, ""), "schedule")
	form := "verb=set-schedule&snapshots-hourly=12&snapshots-daily=0&snapshots-weekly=0&snapshots-monthly=0&snapshots-yearly=0&seen="
	b.refusal = errors.New("another refusal")
	if got := seenIn(t, b.open(page, form+"backups%3Dnone"), "schedule"); got != "backups=none" {
		t.Errorf("another refusal has updated the form to %s", got)
	}
	b.refusal, b.result.Changed = nil, model.Settings{"snapshots": "none", "backups": "weekly=4", "target": "usb", "at": ""}
	w := b.open(page, form+url.QueryEscape(seen))
	wantResponse(t, w, http.StatusUnprocessableEntity, "Nothing was saved", "<td>30 daily</td><td>4 weekly</td>", `value="12"`,
		"!<td>usb</td><td>usb")
	if got := decodeSettings(seenIn(t, w, "schedule")); !maps.Equal(got, b.result.Changed) {
		t.Errorf("the form cannot be sent again: it has %v", got)
	}
	if a := b.actions[1]; a.Seen["backups"] != "daily=30" || a.Schedule.Backups != "" || a.Schedule.At != nil {
		t.Errorf("the backend got %+v", a)
	}
	wantResponse(t, b.open(page, "verb=set-schedule&snapshots-hourly=12&snapshots-daily="), http.StatusUnprocessableEntity, "every field")
	for target, form := range map[string]string{"share?name=photos": "NFS", "shares": "group-family", "accounts?name=bob": "set-role",
		page: "presets"} {
		seenIn(t, b.open(target, ""), form)
	}
}

func TestStoppingAShareNamesTheProtocolThatTheFormShowed(t *testing.T) {
	b := protectedSite(t).newVisitor()
	b.useLink()
	wantResponse(t, b.open("share?name=photos", ""), http.StatusOK, `name="protocol" value="SMB"`)
}

func TestAPresetWithoutATargetLeavesTheBackupsAlone(t *testing.T) {
	b := protectedSite(t).newVisitor()
	b.useLink()
	b.open("volume?id=v2", "verb=set-schedule&kind=preset&preset=light")
	b.open("volume?id=v2", "verb=set-schedule&kind=preset&preset=light&target=usb")
	if first, second := b.actions[0].Schedule, b.actions[1].Schedule; first.Snapshots != "daily=7" || first.Backups != "" ||
		second.Backups == "" {
		t.Errorf("got %+v and %+v", first, second)
	}
}

func TestAnExpiredLoginReturnsToTheFormWithItsInput(t *testing.T) {
	b := fineSite(t).newVisitor()
	wantResponse(t, b.open("settings", "verb=add-target&kind=mail&name=typed&key=SECRET"), http.StatusOK, "Nothing was saved", "!typed")
	b.open("disks", "") // another tab reloads
	wantResponse(t, b.useLink(), http.StatusUnprocessableEntity, "Nothing was saved", `value="typed"`, "!SECRET")
	if len(b.actions) > 0 || strings.Contains(fmt.Sprint(b.feedback.kept), "SECRET") {
		t.Errorf("the backend got %v, or the secret is kept", b.actions)
	}
	for back, want := range map[string]string{"disks?node=a": "disks?node=a", "//example.org": "./", "https://example.org/": "./"} {
		b.open(link("login", "back", back), "link="+url.QueryEscape(b.link(origin, Admin)))
		if b.at != want {
			t.Errorf("%s leads to %s", back, b.at)
		}
	}
}

func TestARefusedFormSurvivesASecondLogin(t *testing.T) {
	b := fineSite(t).newVisitor()
	b.open("settings", "verb=add-target&kind=mail&name=typed")
	b.useLink()
	clear(b.cookies)
	b.open("settings", "verb=add-target&kind=mail&name=corrected")
	wantResponse(t, b.useLink(), http.StatusUnprocessableEntity, "Nothing was saved", `value="corrected"`)
}

func TestAnExpiredLoginKeepsTheFilesSelectedForADownload(t *testing.T) {
	b := fineSite(t).newVisitor()
	wantResponse(t, b.open("download?snapshot=s", "file=x"), http.StatusOK, "Nothing was saved")
	b.useLink()
	if !strings.HasPrefix(b.at, "files?") || !strings.Contains(fmt.Sprint(b.feedback.kept), "file:[x]") {
		t.Errorf("the login leads to %s, and keeps %v", b.at, b.feedback.kept)
	}
}

func TestAHalfRestoredVolumeShowsItsTask(t *testing.T) {
	job := model.Job{Verb: model.RestoreVolume, Args: []string{"1a2b", "copy"}, Interrupted: true}
	if !concerns(job, model.Volume{ID: "new", Name: "copy"}) || concerns(job, model.Volume{ID: "other", Name: "1a2b"}) {
		t.Error("the task is not shown with the volume that it creates")
	}
	job.Finished = time.Unix(1000, 0)
	for created, want := range map[int64]bool{999: true, 1001: false} {
		if concerns(job, model.Volume{ID: "new", Name: "copy", Created: time.Unix(created, 0)}) != want {
			t.Errorf("a volume of the time %d shows the task of the time 1000: %t", created, !want)
		}
	}
}

func TestAKeyIsShownOnceAndOnlyToItsLogin(t *testing.T) {
	s := protectedSite(t)
	b, other := s.newVisitor(), s.newVisitor()
	b.useLink()
	other.useLink()
	s.result.Key = &model.BucketKey{User: "photos", ID: "ID", Secret: "SECRET"}
	w := s.request("buckets", url.Values{"verb": {"add-bucket-user"}}, "Sec-Fetch-Mode", "navigate", "Cookie",
		s.cookieName(forSession)+"="+b.cookies[s.cookieName(forSession)])
	at := w.Header().Get("Location")
	wantResponse(t, other.open(at, ""), http.StatusOK, "!SECRET")
	wantResponse(t, b.open(at, ""), http.StatusOK, "SECRET", "!feedback=")
	wantResponse(t, b.open(at, ""), http.StatusOK, "!SECRET", "shown only once")
}

func TestLinksSurviveARollbackAndZeroIsAFigure(t *testing.T) {
	o := fineCluster(t)
	o.Storage.Volumes = []model.Volume{{ID: "after", Lineage: "docs.1", Name: "docs", Size: storage.GiB, IsMeasured: true}}
	b := newSite(t, example{Overview: o}).newVisitor()
	b.useLink()
	wantResponse(t, b.open("storage", ""), http.StatusOK, `href="volume?id=docs.1"`, "<td>0 B</td>")
	wantResponse(t, b.open("volume?id=docs.1", ""), http.StatusOK, "0 B of 1 GiB used", `name="volume" value="docs.1"`)
	b.open("files?snapshot=s", "verb=restore-files&volume=docs.1")
	if len(b.actions) != 1 || b.actions[0].Volume != "docs.1" {
		t.Errorf("a restore into the volume became %+v", b.actions)
	}
}

func TestAVolumeForSharingLeadsToItsShare(t *testing.T) {
	b := fineSite(t).newVisitor()
	b.useLink()
	wantResponse(t, b.open("storage", "verb=create-volume&type=share&name=photos&size=1&unit=GiB"), http.StatusOK, `value="v2" selected`)
	if !b.actions[0].Shared {
		t.Error("the volume cannot be shared")
	}
}

func TestMessagesLinkToControlsAndCountCorrectly(t *testing.T) {
	l := fineSite(t).languages[english]
	for text, want := range map[string]string{
		"1 osds down; 3 full osd(s), 1 pool(s) full; 11 osds down":        "1 osd down; 3 full osds, 1 pool full; 11 osds down",
		"run `holdfast --data-dir '/a b' backup run docs --to usb` again": `use <a href="storage" lang="en">Storage › Back up now</a> again`,
		"mounted at /mnt/volumes/a: `holdfast volume umount a`":           "Storage › Unmount",
		"mounted at /srv/a: `holdfast volume umount a`":                   "<code>holdfast volume umount a</code>",
		"or use `holdfast backup target add`":                             "<code>holdfast backup target add</code>",
		"run `holdfast osd prepare <i> --encrypt`":                        "<code>holdfast osd prepare &lt;i&gt; --encrypt</code>",
		"`kubectl holdfast plan list`":                                    "<code>kubectl holdfast plan list</code>",
	} {
		if got := string(l.prose(text)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", text, got)
		}
	}
	for _, c := range controls() {
		if got := l.prose("`holdfast " + c.command + " /mnt/volumes/x`"); !strings.HasPrefix(string(got), "<a") ||
			strings.Contains(string(got), missingMark) {
			t.Errorf("%s: got %s", c.command, got)
		}
	}
	for _, code := range []string{english, korean} {
		texts, _ := files.ReadFile("locales/" + code + ".json")
		if flag := regexp.MustCompile(`\W--[a-z]+`).Find(texts); flag != nil {
			t.Errorf("%s names the flag %s", code, flag)
		}
	}
}

func TestTasksAndRefusalsAreKorean(t *testing.T) {
	b := protectedSite(t).newVisitor("Accept-Language", "ko")
	b.useLink()
	wantResponse(t, b.open("backups", ""), http.StatusOK, "usb 대상에 photos 백업", "중단됨", `value="repeat-job"`, "!backup of volume")
	b.refusal = fault.New(fault.Exists, "volume a exists")
	wantResponse(t, b.open("storage", "verb=create-volume&type=rbd&name=a&size=1&unit=GiB"), http.StatusUnprocessableEntity,
		"이미 사용 중인 이름", "volume a exists")
}

func TestADeadDiskLeadsFromTheProblemToItsReplacement(t *testing.T) {
	b := newSite(t, example{Overview: deadDiskCluster(t)}).newVisitor()
	wantResponse(t, b.useLink(), http.StatusOK, "Replace disk ZA-30C19", "!osd prepare", "48 of 128 placement groups")
	wantResponse(t, b.open("disk?node=nas-1&id=serial.ZA-30C19", ""), http.StatusOK, "Failed", "osd.0", `value="plan-new-disk"`,
		"!Other data")
}
