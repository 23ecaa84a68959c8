package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func memberCluster(t testing.TB) model.Overview {
	o := fineCluster(t)
	o.Machines = &statusapi.Machines{This: "m1", Summary: "3, and none may fail: only 2 of the 3 monitors are up", List: []statusapi.Machine{
		{Name: "m1", Address: "10.0.0.1", State: statusapi.MachineUp},
		{Name: "m2", Address: "10.0.0.2", State: statusapi.MachineDown},
		{Name: hostileName, Address: "10.0.0.3", State: statusapi.MachineJoining},
	}}
	o.Machines.Invitations = []statusapi.OpenInvitation{{ID: "3f9a1c", By: "m1", Expires: time.Now().Add(time.Hour)}}
	o.Maintenance = []model.Maintenance{{Node: "m1"}, {Node: "m2", Why: "new fan"}}
	return o
}

func TestAMemberShowsTheMachines(t *testing.T) {
	e := example{name: "member", Overview: memberCluster(t)}
	s := newSite(t, e)
	cookie := s.logIn(Viewer)
	for language, down := range map[string]string{"en": "Not responding", "ko": "응답 없음"} {
		w := s.request(e.urls()["cluster"], nil, "Cookie", cookie, "Accept-Language", language)
		wantResponse(t, w, http.StatusOK, "m2", "10.0.0.2", down, e.Machines.Summary)
	}
}
