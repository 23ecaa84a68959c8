package shares

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestAShareIsAvailableOnlyWithRecentEvidence(t *testing.T) {
	earlier := time.Now().Add(-time.Minute)
	for name, change := range map[string]func(*view){
		"":                    func(*view) {},
		"an old state":        func(v *view) { v.read = earlier },
		"an old report":       func(v *view) { v.reported = earlier },
		"a silent holder":     func(v *view) { v.silence = jsonrpc.ErrNoResponse },
		"no address":          func(v *view) { v.report.Problem = "no address" },
		"a missing protocol":  func(v *view) { delete(v.report.Status, share.NFS) },
		"an unreadable state": func(v *view) { *v = view{unreadable: fault.Unsupported} },
	} {
		s, works := New(Config{}), map[share.ID]share.Status{2: {State: share.Available}}
		s.view = view{read: time.Now(), reported: time.Now()}
		s.view.Shares = []share.Share{{ID: 2, Name: "photos", SMB: &share.SMBAccess{}, NFS: &share.NFSAccess{}}}
		s.view.report.Status = map[share.Protocol]map[share.ID]share.Status{share.SMB: works, share.NFS: works}
		change(&s.view)
		if len(s.Checks()) != min(len(name), 1) {
			t.Errorf("with %q, the checks are %+v", name, s.Checks())
		}
	}
}

func TestAnInterruptedChangeOfAPasswordTakesEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache passwordCache
		for _, stored := range []string{"old", "new"} {
			read := func(context.Context, []share.User) (map[int]string, error) { return map[int]string{1: stored}, nil }
			if got, err := cache.get(t.Context(), share.Config{Revision: 7}, read); got[1] != stored {
				t.Errorf("got %v, %v; want %s", got, err, stored)
			}
			time.Sleep(time.Minute + passInterval)
		}
	})
}
