package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func visitorOf(t *testing.T, o model.Overview) *visitor {
	b := newSite(t, example{Overview: o}).newVisitor()
	b.useLink()
	return b
}

func TestHeartbeatNotifiesNobody(t *testing.T) {
	o := fineCluster(t)
	wantResponse(t, visitorOf(t, o).open("settings", ""), http.StatusOK, "!No one is notified")
	o.Targets = []model.Target{{Name: "watch", Kind: "heartbeat"}}
	wantResponse(t, visitorOf(t, o).open("settings", "verb=test-target&name=watch"), http.StatusOK,
		"No one is notified", "accepted the heartbeat", "!accepted the test message")
}

func TestReplacedDiskCanBePulled(t *testing.T) {
	o := fineCluster(t)
	o.Nodes[0].Disks[5].Retired = true
	wantResponse(t, visitorOf(t, o).open(link("disk", "node", "nas-1", "id", o.Nodes[0].Disks[5].ID), ""), http.StatusOK,
		"Failed and replaced", "Can be pulled", "!Other data or use", "!Plan the OSD")
}

func TestPlanSaysWhyItDoesNotMove(t *testing.T) {
	o := withGrowth(t, plan.Waiting)
	o.Plans[0].Status.Note = "it waits for the maintenance of nas-1: run `holdfast nodes maintenance nas-1 --end`"
	for _, page := range []string{"./", link("plan", "id", o.Plans[0].ID)} {
		wantResponse(t, visitorOf(t, o).open(page, ""), http.StatusOK, "it waits for the maintenance of nas-1", "Cluster › Maintenance")
	}
	o.Plans[0].Phase = plan.Cancelled
	wantResponse(t, visitorOf(t, o).open(link("plan", "id", o.Plans[0].ID), ""), http.StatusOK, "Not run", "!To do")
}

func TestPlanShowsTheFreeSpaceOfTheStartPage(t *testing.T) {
	o := fineCluster(t)
	space := o.Space()
	body := &plan.Plan{Before: space.Stored + space.Available, After: space.Stored + space.Available + storage.TiB}
	o.Plans = []agentapi.PlanReport{{ID: "p", Phase: plan.Proposed, Body: body}}
	wantResponse(t, visitorOf(t, o).open("plan?id=p", ""), http.StatusOK,
		fmt.Sprint("Free space before: ", space.Available), fmt.Sprint("Free space after: ", space.Available+storage.TiB))
	body.Before = 0
	wantResponse(t, visitorOf(t, o).open("plan?id=p", ""), http.StatusOK, "!efore: 0 B")
}

func TestViewerSeesNoFileNames(t *testing.T) {
	const name = "divorce.pdf"
	o := protectedCluster(t)
	o.Events = []model.Event{
		{Kind: model.EventUser, Who: "ann", Text: "started to download photos:/" + name},
		{Kind: model.EventRaised, Code: string(codes.BackupFailed), Text: "cannot read " + name},
		{Kind: model.EventUser, Who: "ann", Text: "created volume db", Public: true},
	}
	o.Checks = []health.Check{{Code: string(codes.BackupFailed), Severity: health.Warn, Message: "cannot read " + name}}
	o.Jobs = []model.Job{{Verb: model.RestoreFiles, Title: "restore of " + name, Args: []string{name, "photos", "1"}, Progress: name}}
	o.Protected[0].Error, o.Protected[1].Warning = name, name
	e := example{Overview: o}
	s := newSite(t, e)
	wantResponse(t, s.request("events", nil, "Cookie", s.logIn(Admin)), http.StatusOK, name)
	cookie := s.logIn(Viewer)
	wantResponse(t, s.request("events", nil, "Cookie", cookie), http.StatusOK, "created volume db")
	wantResponse(t, s.request("events?q=divorce", nil, "Cookie", cookie), http.StatusOK, "!"+model.Withheld)
	for _, target := range e.urls() {
		for _, language := range []string{english, korean} {
			if strings.Contains(s.request(target, nil, "Cookie", cookie, "Accept-Language", language).Body.String(), name) {
				t.Errorf("%s shows the file's name in %s", target, language)
			}
		}
	}
}

func TestWarningsAreConfirmedWithTheSameValues(t *testing.T) {
	b := visitorOf(t, protectedCluster(t))
	b.result = model.Result{Unconfirmed: "token", Warnings: []string{"group family no longer lets ann write to photos"}}
	wantResponse(t, b.open("shares", "verb=remove-share-group&name=family&seen=members%3Dann"), http.StatusUnprocessableEntity,
		"Remove group: family", "no longer lets ann", `name="confirmation" value="token"`, `name="seen" value="members=ann"`, "!was removed")
}

func TestRefusalHasThePagesNextStep(t *testing.T) {
	b := visitorOf(t, protectedCluster(t))
	b.refusal = fault.Advise(fault.New(fault.Busy, "volume a is backed up to usb"), "end-schedule", ": choose another target with --to")
	wantResponse(t, b.open("backups", "verb=test-backups"), http.StatusUnprocessableEntity,
		"volume a is backed up to usb", `choose another target. <a href="storage">`, "!--to")
}

func TestPageDoesNotWaitForAHungGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := visitorOf(t, protectedCluster(t))
		b.readTime = 12 * time.Second
		for range 2 {
			started, w := time.Now(), b.open("buckets", "")
			wantResponse(t, w, http.StatusOK, "The S3 gateway has not responded yet")
			if time.Since(started) > detailsWait || w.Header().Get("Refresh") == "" {
				t.Errorf("the page took %s, with the headers %v", time.Since(started), w.Header())
			}
		}
		wantResponse(t, b.open("buckets", ""), http.StatusOK, "holidays-0")
		if len(b.queries) != 1 {
			t.Errorf("the reloads caused %d reads", len(b.queries))
		}
	})
}

func TestRecoveryCodeLeadsToANewSecondFactor(t *testing.T) {
	s := protectedSite(t)
	other, b := s.newVisitor(), s.newVisitor()
	other.usePassword("bob")
	wantResponse(t, b.open("login", ""), http.StatusOK, "recovery codes")
	s.result = model.Result{Enrolment: &model.Enrolment{Secret: "NEWSECRET"}}
	wantResponse(t, b.usePassword("bob"), http.StatusOK, "NEWSECRET")
	s.result, s.refusal = model.Result{}, fault.New(fault.Denied, "the code is wrong")
	wantResponse(t, b.open("account", "verb=enable-totp&code=1"), http.StatusUnprocessableEntity, "the code is wrong", "NEWSECRET")
	wantResponse(t, b.open("account", ""), http.StatusOK, "NEWSECRET")
	wantResponse(t, other.open("account", ""), http.StatusOK, "!NEWSECRET")
	s.result, s.refusal = model.Result{RecoveryCodes: []model.Secret{"AAAA"}}, nil
	wantResponse(t, b.open("account", "verb=enable-totp&code=2"), http.StatusOK, `href="data:text/plain;base64,QUFBQQo=" download=`)
	s.refusal = fault.New(fault.Exists, "used")
	wantResponse(t, s.newVisitor().usePassword("bob"), http.StatusForbidden, "already been used")
}

func TestRecipientsMayHaveNamesAndARefusedNameKeepsTheURL(t *testing.T) {
	b := visitorOf(t, fineCluster(t))
	b.open("settings", "verb=add-target&kind=mail&to="+url.QueryEscape(`Ann Lee <ann@example.org>, "김, 민지" <k@example.org>,me@example.org`))
	want := []string{`"Ann Lee" <ann@example.org>`, `"김, 민지" <k@example.org>`, "me@example.org"}
	if got := b.actions[0].Server.To; !slices.Equal(got, want) {
		t.Errorf("the recipients are %q", got)
	}
	b.refusal = fault.New(fault.Invalid, "a bad name")
	wantResponse(t, b.open("settings", "verb=add-target&kind=webhook&name=A&address=https://example.org/topic"),
		http.StatusUnprocessableEntity, `value="https://example.org/topic"`)
}

func TestUnknownAddressLeadsToStart(t *testing.T) {
	wantResponse(t, fineSite(t).request("no/such/page", nil), http.StatusNotFound, "no page at this address", `href="/"`)
}
