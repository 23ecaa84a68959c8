package shares

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
)

const storedState = `{"format":1,"serial":7,"revision":3,"address":"10.0.0.5/24","shares":[{"id":2,"name":"photos",` +
	`"volume":{"id":"v","name":"photos","filesystem":"cephfs","path":"/volumes/a"},"smb":{"write":["ann"],"time_machine":true},` +
	`"nfs":{"allow":["10.0.0.0/24"],"read_only":true}}],"users":[{"name":"ann","uid":20001}],"last_id":2,"last_uid":20001,` +
	`"holder":"a","clients":{"10.0.0.1:0/1":{"machine":"a","share":2}}}`

func TestTheStoredStateOpensWhole(t *testing.T) {
	now, err := decode([]byte(storedState + "  "))
	if again, _ := json.Marshal(now); err != nil || string(again) != storedState {
		t.Errorf("got %s, %v", again, err)
	}
	for old, wrong := range map[string]string{`"format":1`: `"format":2`, `"photos"`: `"a\n[b]"`, `"uid":20001`: `"uid":0`, "}}}": ""} {
		if _, err := decode([]byte(strings.Replace(storedState, old, wrong, 1))); !errors.Is(err, fault.Unsupported) {
			t.Errorf("with %q: %v", wrong, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(storedState))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if now, err := decode(raw); err == nil && len(view{state: now}.overview().Shares) > 2*len(now.Shares) {
			t.Error("a share has more than two protocols")
		}
	})
}

func TestAShareIsAvailableOnlyWithRecentEvidence(t *testing.T) {
	earlier := time.Now().Add(-time.Minute)
	for name, change := range map[string]func(*view){
		"":                    func(*view) {},
		"an old state":        func(v *view) { v.read = earlier },
		"an old report":       func(v *view) { v.reported = earlier },
		"a silent holder":     func(v *view) { v.silence = peer.ErrNoResponse },
		"no address":          func(v *view) { v.report.Problem = "no address" },
		"a missing protocol":  func(v *view) { delete(v.report.Status, share.NFS) },
		"an unreadable state": func(v *view) { *v = view{unreadable: fault.Unsupported} },
	} {
		s, works := New(Config{}), map[share.ID]share.Status{2: {State: share.Available}}
		s.view = view{read: time.Now(), reported: time.Now()}
		s.view.state, _ = decode([]byte(storedState))
		s.view.report.Status = map[share.Protocol]map[share.ID]share.Status{share.SMB: works, share.NFS: works}
		if change(&s.view); len(s.Checks()) != min(len(name), 1) {
			t.Errorf("with %q, the checks are %+v", name, s.Checks())
		}
	}
}
