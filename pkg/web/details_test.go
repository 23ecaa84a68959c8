package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// exampleDetails has the data of all topics. For the example "crowded", it is as long as the backend allows.
func exampleDetails(crowded bool) model.Details {
	now, name, count := time.Now(), hostileName, 4
	if crowded {
		name, count = strings.Repeat("<사+", 50), 300
	}
	file := func(name, kind string) model.File {
		return model.File{Path: model.Bytes(name), Key: model.Bytes(name), Shown: name, Type: kind, Size: 3 << 20, Modified: now}
	}
	d := model.Details{
		Files:      &model.Files{Volume: "photos", Time: now, Of: file("/2026/Jeju", "dir"), More: 1_000_000},
		Loss:       &model.Loss{Confirmation: "postgres", Volume: "postgres", Size: 500 * storage.GiB},
		ShareUsers: []shareapi.User{{User: share.User{Name: "ann"}, HasPassword: true}, {User: share.User{Name: "bob"}}},
		Log:        model.Log{Name: "holdfastd.log"},
		Graphs:     []model.Graph{{Period: "hour", Step: time.Minute, Steps: 60}},
	}
	d.ShareGroups = []shareapi.Group{{UserGroup: share.UserGroup{Name: "family", Members: []string{"ann"}}}}
	d.Target = &model.Server{Kind: "mail", Address: "smtp.example.org:587", From: "nas@example.org", To: []string{"me@example.org"}}
	addExampleDevices(&d)
	for i := range count {
		d.Store.Buckets = append(d.Store.Buckets, model.Bucket{Name: fmt.Sprint("holidays-", i), Owner: "photos", Size: 12 << 30,
			Objects: 3120})
		d.Files.Entries = append(d.Files.Entries, file(fmt.Sprint("/2026/Jeju/", name, i), []string{"dir", "file", "file", "symlink"}[i%4]))
		d.Backups = append(d.Backups, model.Backup{
			ID: fmt.Sprintf("%064d", i), Target: "usb", Volume: "photos", Time: now.AddDate(0, 0, -i), Size: new(storage.GiB), Scheduled: i > 0,
		})
		d.Log.Lines = append(d.Log.Lines, `time=2027-01-05T03:00:00Z level=INFO msg="attached" volume=`+name)
		d.Log.Names = append(d.Log.Names, fmt.Sprintf("ceph-osd-%060d/osd", i))
	}
	for i := range int64(60) {
		if i/5 != 4 {
			d.Graphs[0].Points = append(d.Graphs[0].Points, model.Point{
				Start: now.Unix() - 60*(59-i), Read: i % 17 << 21, Written: i * i % 53 << 20, Latency: 4e6 + i%7*1e6, Used: (8000 + i) << 30,
			})
		}
	}
	return d
}

func addExampleDevices(d *model.Details) {
	now := time.Now()
	d.Store = &model.ObjectStore{Endpoint: "https://nas-1:7480",
		Users: []model.BucketUser{{Name: "photos", Keys: []string{"0PN5J17HBGZHT7JJ3X82"}}}}
	d.USBDisks = []model.USBDisk{
		{ID: "u1", Title: "Example Portable 57A1", Size: 4e12,
			Filesystems: []model.USBFilesystem{{UUID: "ABCD-1234", Kind: "exfat", Size: 4e12}}},
		{ID: "u2", Title: hostileName, Size: 2e12, InUse: "mounted at /media/ann"},
	}
	d.Versions = &model.Versions{Volume: "photos", Shown: "/2026/taxes.ods", More: 12}
	for i, file := range []*model.File{{Type: "file", Size: 2 << 20, Modified: now}, {Type: "file", Size: 1 << 20, Modified: now}, nil} {
		snapshot := model.Snapshot{ID: fmt.Sprint("s", i), Name: fmt.Sprint("photos-auto-", 3-i), Created: now.AddDate(0, 0, -i)}
		d.Versions.List = append(d.Versions.List, model.Version{Snapshot: snapshot, File: file})
	}
}

func (s *site) Read(_ context.Context, q model.Query) (model.Details, error) {
	s.change(func() { s.queries = append(s.queries, q) })
	time.Sleep(s.readTime)
	if s.example.lost || s.example.Absent {
		return model.Details{}, errLost
	}
	return exampleDetails(s.example.name == "crowded"), nil
}

// Download sends the path as the file's content, and fails afterwards if the site has a refusal.
func (s *site) Download(_ context.Context, q model.Query, start func(model.Attachment) io.Writer) (err error) {
	s.change(func() { s.queries, err = append(s.queries, q), s.refusal })
	if to := start(model.Attachment{Name: "\"사진\r\n.html", Size: -1}); q.From.Path != "" {
		io.WriteString(to, string(q.From.Path))
	}
	return err
}

func TestOnlyARecentLoginOfAnAdministratorHasFullAccess(t *testing.T) {
	for name, logIn := range map[string]func(*site) string{
		"a viewer": func(s *site) string { return s.logIn(Viewer) },
		"a login of an older version": func(s *site) string {
			token, _ := sign(s.key(), forSession, claims{User: User{"admin", Admin, SessionLife}, ID: "old", Issued: s.now().UnixMilli()})
			return s.cookieName(forSession) + "=" + token
		},
		"a remembered login": func(s *site) string {
			cookie := s.logIn(Admin)
			for range 2 {
				cookie, _, _ = strings.Cut(s.request("remember", url.Values{}, "Cookie", cookie).Header().Get("Set-Cookie"), ";")
				s.ahead += 7 * time.Hour
			}
			return cookie
		},
	} {
		s := newSite(t, example{Overview: protectedCluster(t)})
		cookie := logIn(s)
		wantResponse(t, s.request("volume?id=v1", nil, "Cookie", s.logIn(Admin)), http.StatusOK, "Delete volume")
		wantResponse(t, s.request("volume?id=v1", nil, "Cookie", cookie), http.StatusOK, "!Delete volume")
		for _, page := range []string{"files?snapshot=s1", "download?snapshot=s1", "support", "logs", "backup-list", "confirm"} {
			wantResponse(t, s.request(page, nil, "Cookie", cookie), http.StatusForbidden)
		}
		for _, verb := range []string{"delete-volume", "change-share", "add-backup-target", "set-schedule", "restore-files", "a-future-verb"} {
			wantResponse(t, s.request("logs", url.Values{"verb": {verb}}, "Cookie", cookie), http.StatusForbidden)
		}
		if slices.ContainsFunc(s.actions, func(a model.Action) bool { return a.Browser.ID == "" }) || len(s.queries) > 0 {
			t.Errorf("%s: the backend got %+v and %+v", name, s.actions, s.queries)
		}
		wantResponse(t, s.request("graphs", nil, "Cookie", cookie), http.StatusOK, "Throughput")
	}
}

func TestADownloadIsNeverRenderedAndNeverLooksCompleteAfterAnError(t *testing.T) {
	s := fineSite(t)
	backend := httptest.NewServer(model.Handler(s))
	defer backend.Close()
	s.Backend = model.Client{Client: jsonrpc.Client{
		HTTP: backend.Client(), URL: backend.URL,
	}}
	cookie, content := s.logIn(Admin), "<html>\xff"+strings.Repeat("x", 20_000)
	target := link("download", "path", content)
	w := s.request(target, nil, "Cookie", cookie)
	kind, parameters, _ := mime.ParseMediaType(w.Header().Get("Content-Disposition"))
	if w.Body.String() != content || kind != "attachment" || parameters["filename"] != "\"사진\r\n.html" ||
		w.Header().Get("Content-Type") != "application/octet-stream" || w.Header().Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("got %v and %.20q", w.Header(), w.Body)
	}
	wantResponse(t, s.request(target, nil, "Cookie", cookie, "Sec-Fetch-Site", "cross-site"), http.StatusSeeOther)
	s.change(func() { s.refusal = errors.New("the disk is gone") })
	wantResponse(t, s.request("download", nil, "Cookie", cookie), http.StatusUnprocessableEntity, "the disk is gone")
	request, _ := http.NewRequest(http.MethodGet, s.listen()+target, nil)
	request.Header.Set("Cookie", cookie)
	response, err := http.DefaultClient.Do(request)
	if err == nil {
		defer response.Body.Close()
		_, err = io.ReadAll(response.Body)
	}
	if err == nil {
		t.Error("the truncated download has succeeded")
	}
}

func TestARefusedFormDoesNotRepeatItsSecrets(t *testing.T) {
	s := fineSite(t)
	s.refusal = errors.New("it was refused")
	for page, form := range map[string]string{
		"settings": "verb=add-target&kind=webhook&key=SECRET",
		"backups":  "verb=add-backup-target&kind=s3&key=SECRET&password=SECRET",
		"shares":   "verb=add-share-user&password=SECRET&repeated=SECRET",
	} {
		values, _ := url.ParseQuery(form + "&name=typed")
		wantResponse(t, s.request(page, values, "Cookie", s.logIn(Admin)), http.StatusUnprocessableEntity, "it was refused", `"typed"`, "!SECRET")
	}
	if printed := fmt.Sprintf("%+v", s.actions); strings.Contains(printed, "SECRET") {
		t.Error(printed)
	}
}

func TestAGraphHasAGapWhereNothingWasMeasured(t *testing.T) {
	s := fineSite(t)
	v := &view{state: &state{Overview: &model.Overview{}}, server: s.Server, language: s.languages[english],
		Details: exampleDetails(false)}
	if c := v.HealthView().Charts()[0]; strings.Count(c.Lines[0].Path, "M") != 2 || c.Values[1] != "48 MiB/s" || c.Times[1] != "−45 min" ||
		c.Lines[0].Most != "32 MiB/s" {
		t.Errorf("got %+v", c)
	}
}
