package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func TestEveryPageRendersInEveryStateLanguageAndRole(t *testing.T) {
	broken := regexp.MustCompile(missingMark + `[^<]*|<i>|ZgotmplZ|<no value>|%!|NaN| style=|(href|src|action)="(/|http)`)
	for _, e := range examples(t) {
		s := newSite(t, e)
		for _, variant := range []struct {
			role     Role
			language string
		}{{Admin, "en"}, {Admin, "ko-KR,en;q=0.5"}, {Viewer, "en"}} {
			cookie := s.logIn(variant.role)
			for name, target := range e.urls() {
				w := s.request(target, nil, "Cookie", cookie, "Accept-Language", variant.language)
				html, at := w.Body.String(), fmt.Sprint(e.name, " ", name, " ", variant)
				status := http.StatusOK
				if variant.role == Viewer && slices.Contains([]string{"files", "logs", "backup-list", "confirm", "versions", "buckets",
					"bucket-keys", "bucket-backups"}, name) {
					status = http.StatusForbidden
				}
				if w.Code != status || !strings.Contains(html, `<html lang="`+variant.language[:2]) || strings.Count(html, "<h1") != 1 {
					t.Errorf("%s: status %d:\n%s", at, w.Code, html)
				}
				if found := broken.FindString(html); found != "" {
					t.Errorf("%s contains %q", at, found)
				}
				if len(html) > 100_000 {
					t.Errorf("%s has %d bytes, want at most 100,000", at, len(html))
				}
				if variant.role == Viewer && strings.Contains(html, `name="verb"`) {
					t.Errorf("%s offers an action", at)
				}
			}
		}
	}
}

func TestBothLanguagesHaveTheSameTextsAndATitleForEachHealthCode(t *testing.T) {
	argument := regexp.MustCompile(`{{\.[A-Z]}}`)
	read := func(code string) map[string][]string {
		data, _ := files.ReadFile("locales/" + code + ".json")
		var texts map[string]json.RawMessage
		if err := json.Unmarshal(data, &texts); err != nil {
			t.Fatal(err)
		}
		arguments := map[string][]string{}
		for key, text := range texts {
			arguments[key] = slices.Compact(slices.Sorted(slices.Values(argument.FindAllString(string(text), -1))))
		}
		return arguments
	}
	texts, translated := read(english), read(korean)
	for _, code := range codes.All() { // in English, most checks have their own advice
		key := "advice." + string(code)
		if _, exists := translated[key]; !exists {
			t.Errorf("add the text %s to ko.json", key)
		}
		texts[key] = translated[key]
	}
	if diff := cmp.Diff(texts, translated); diff != "" {
		t.Errorf("keys or arguments differ (-en +ko):\n%s", diff)
	}
	for _, code := range codes.All() {
		if _, exists := texts["code."+string(code)]; !exists {
			t.Errorf("add the text code.%s to both files in locales", code)
		}
	}
	for _, name := range slices.Concat(pageNames(), sharedTemplates(), []string{loginPage}) {
		text, _ := files.ReadFile("templates/" + name + ".html")
		for _, use := range regexp.MustCompile(`[{(]t "([^"]+)"`).FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(slices.Collect(maps.Keys(texts)), use[1]) {
				t.Errorf("%s.html uses the unknown text %s", name, use[1])
			}
		}
	}
}

func TestOldDataIsNeverShownAsHealthy(t *testing.T) {
	silent := fineCluster(t)
	silent.Nodes[0].SilentSince = time.Now()
	for _, c := range []struct {
		example example
		page    string
		want    []string
	}{
		{example{Overview: fineCluster(t)}, "./", []string{"Your storage is healthy", `class="badge fine"`}},
		{example{Overview: fineCluster(t), lost: true}, "./", []string{"state of your storage is unknown", `!class="badge fine"`}},
		{example{Overview: fineCluster(t), lost: true}, "cluster", []string{"does not respond", `!class="badge fine"`}},
		{example{Overview: withGrowth(t, plan.Running), lost: true}, "plans", []string{`!class="badge busy"`, "!Expected end"}},
		{example{Overview: protectedCluster(t), lost: true}, "shares", []string{"photos", `!class="badge fine"`}},
		{example{Overview: protectedCluster(t), lost: true}, "backups", []string{"!Backed up", "!Running", "!no backup"}},
		{example{Overview: silent}, "./", []string{"state of some disks is unknown", "!Your storage is healthy"}},
		{example{Overview: silent}, "disks", []string{"No report since", `!class="badge fine"`}},
	} {
		s := newSite(t, c.example)
		wantResponse(t, s.request(c.page, nil, "Cookie", s.logIn(Admin)), http.StatusOK, c.want...)
	}
}

func TestProgressNeverGoesBack(t *testing.T) {
	p, last := withGrowth(t, plan.Running).Plans[0], 0
	for p.Status.Step = 0; p.Status.Step < len(p.Body.Steps); p.Status.Step++ {
		for _, at := range []executor.Progress{{}, {Done: 1, Total: 2}, {Done: 3, Total: 2}} {
			p.Status.Progress = at
			_, _, now := progress(p)
			if now < last || now > 99 {
				t.Errorf("step %d at %v: %d %% after %d %%", p.Status.Step, at, now, last)
			}
			last = now
		}
	}
	if last != 99 {
		t.Errorf("the last step ends at %d %%", last)
	}
}

func TestARefusedFormKeepsItsValuesAndShowsTheReasonOnce(t *testing.T) {
	s := newSite(t, example{Overview: fineCluster(t)})
	cookie, form := s.logIn(Admin), url.Values{"verb": {"create-volume"}, "name": {hostileName}, "size": {"ten"}, "unit": {"TiB"}}
	wantResponse(t, s.request("storage", form, "Cookie", cookie), http.StatusUnprocessableEntity, "Choose what the volume is for")
	form.Set("type", "rbd")
	wantResponse(t, s.request("storage", form, "Cookie", cookie), http.StatusUnprocessableEntity,
		"Enter the total size", `value="ten"`, `value="&lt;i&gt;사진&lt;/i&gt;"`, "<option selected>TiB", "!<i>")
	form.Set("size", "1.5")
	s.refusal = errors.New("no space for " + hostileName)
	w := s.request("storage", form, "Cookie", cookie)
	wantResponse(t, w, http.StatusUnprocessableEntity, "!<i>")
	if strings.Count(w.Body.String(), "no space for") != 1 {
		t.Errorf("the reason is not shown exactly once:\n%s", w.Body)
	}
	want := []model.Action{{
		Verb: model.CreateVolume, User: "admin", Name: hostileName, Size: 1536 * storage.GiB, Typed: map[plan.DiskID]string{},
	}}
	if diff := cmp.Diff(want, s.actions); diff != "" {
		t.Error(diff)
	}
}

func TestGrowingAVolumeBeyondTheFreeSpaceNeedsAConfirmation(t *testing.T) {
	cluster := fineCluster(t)
	cluster.Storage.Volumes[0] = model.Volume{ID: "v1", Name: "small", Size: 500 * storage.MiB}
	s := newSite(t, example{Overview: cluster})
	cookie := s.logIn(Admin)
	wantResponse(t, s.request("volume?id=v1", nil, "Cookie", cookie), http.StatusOK, "<option selected>MiB", "!beyond-free-space")
	wantResponse(t, s.request("volume?id=v2", nil, "Cookie", cookie), http.StatusOK, "<option selected>TiB")
	grow := func(unit, confirmed string, status int, texts ...string) {
		t.Helper()
		form := url.Values{"verb": {"grow-volume"}, "volume": {"v1"}, "size": {"600"}, "unit": {unit}, "beyond-free-space": {confirmed}}
		wantResponse(t, s.request("volume?id=v1", form, "Cookie", cookie), status, texts...)
	}
	const huge = "659706976665600"
	grow("MiB", "", http.StatusSeeOther)
	grow("TiB", "", http.StatusUnprocessableEntity, "not enough to fill 600 TiB", `name="beyond-free-space" value="`+huge+`"`)
	grow("TiB", "644245094400", http.StatusUnprocessableEntity) // the confirmation of another size
	grow("TiB", huge, http.StatusSeeOther)
	if len(s.actions) != 2 || s.actions[0].Size != 600*storage.MiB || s.actions[1].Size != 600*storage.TiB {
		t.Errorf("the backend got %+v", s.actions)
	}
}

func TestBrowsersShareOneOverview(t *testing.T) {
	s := newSite(t, example{Overview: fineCluster(t)}, func(c *Config) {
		now := time.Now().Add(-time.Second)
		c.Now = func() time.Time { return now }
	})
	cookie := s.logIn(Admin)
	for _, page := range []string{"./", "disks", "storage", "./"} {
		s.request(page, nil, "Cookie", cookie)
	}
	if s.calls != 1 {
		t.Errorf("the backend was called %d times", s.calls)
	}
}

func FuzzQueriesAndPastedLinksNeverBreakAPage(f *testing.F) {
	f.Add("have=4000000000000&add=8000000000000&tolerance=2")
	f.Add("path=%ff<i>/..&after=x&volumes=-1&snapshots=99&period=<i>&name=<i>")
	f.Add("have=0&add=500000000000&id=<i>&node=%zz&q=`&code=HF-")
	f.Add("have=500000000000&have=1000000000000&add=500000000000&tolerance=2")
	s := newSite(f, example{Overview: failingCluster(f)})
	cookie := s.logIn(Admin)
	f.Fuzz(func(t *testing.T, text string) {
		query, _ := url.ParseQuery(text)
		for _, page := range []string{"what-if", "disk", "events", "storage", "help", "files", "logs", "shares", "backups", "graphs",
			"accounts", "buckets", "versions", "volume", "login"} {
			wantResponse(t, s.request(pageURL(page, query), nil, "Cookie", cookie), http.StatusOK, "!<i>")
		}
		if _, ok := verify([]byte(s.secret), forLink, text); ok {
			t.Errorf("%q was accepted as a link", text)
		}
	})
}
