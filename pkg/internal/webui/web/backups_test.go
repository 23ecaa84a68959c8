package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

func protectedCluster(t testing.TB) overview.Overview {
	o := fineCluster(t)
	last, first := time.Date(2027, 1, 5, 3, 0, 0, 0, time.UTC), o.Storage.Volumes[0]
	kind := map[bool]string{true: "cephfs", false: "rbd"}[first.Shared]
	o.Protected = []localapi.Protected{
		{Volume: first.Name, Type: kind, Target: "usb", LastBackup: last, Error: "check that its disk is mounted"},
		{Volume: "mail", Type: "rbd", Target: "usb", LastBackup: last, LastTest: last.Add(time.Minute)},
		{Volume: hostileName, Type: "rbd", Target: "usb", Late: true},
	}
	return o
}

func TestThePagesShowBackups(t *testing.T) {
	e := example{name: "protected", Overview: protectedCluster(t)}
	s := newSite(t, e)
	cookie := s.logIn(Viewer)
	wantResponse(t, s.request(e.urls()["storage"], nil, "Cookie", cookie), http.StatusOK, "Backed up", "Overdue", "2027-01-05 03:01")
	wantResponse(t, s.request(e.urls()["volume"], nil, "Cookie", cookie), http.StatusOK, "Failed", "its disk is mounted", "2027-01-05 03:00")
}
