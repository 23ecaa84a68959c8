package sharestore

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

const storedState = `{"format":1,"serial":7,"revision":3,"address":"10.0.0.5/24","shares":[{"id":2,"name":"photos",` +
	`"volume":{"id":"v","name":"photos","filesystem":"cephfs","path":"/volumes/a"},"smb":{"write":["ann"],"time_machine":true},` +
	`"nfs":{"allow":["10.0.0.0/24"],"read_only":true}}],"users":[{"name":"ann","uid":20001}],"last_id":2,"last_uid":20001,` +
	`"holder":"a","clients":{"10.0.0.1:0/1":{"machine":"a","share":2}}}`

func TestTheStoredStateOpensWhole(t *testing.T) {
	now, err := (Store{}).decode([]byte(storedState + "  "))
	if again, _ := json.Marshal(now); err != nil || string(again) != storedState {
		t.Errorf("got %s, %v", again, err)
	}
	for old, wrong := range map[string]string{`"format":1`: `"format":3`, `"photos"`: `"a\n[b]"`, `"uid":20001`: `"uid":0`, "}}}": ""} {
		if _, err := (Store{}).decode([]byte(strings.Replace(storedState, old, wrong, 1))); !errors.Is(err, fault.Unsupported) {
			t.Errorf("with %q: %v", wrong, err)
		}
	}
}

func TestTheUsableSpaceLeavesAReserve(t *testing.T) {
	got := usableSpace([]ceph.PoolInfo{
		{Name: "files", Stored: 200, MaxAvail: 600, Size: 3, MinSize: 2}, {Name: "two copies", Stored: 150, MaxAvail: 900, Size: 2, MinSize: 1},
		{Name: "4+2", Stored: 200, MaxAvail: 1200, Size: 6, MinSize: 5}, {Name: "other disks", Stored: 30, MaxAvail: 70, Size: 3, MinSize: 2},
		{Name: "short", Stored: 400, MaxAvail: 11}, {Name: "full", MaxAvail: 600, Full: true}, {Name: "unknown"},
	})
	want := map[string]storage.Bytes{"files": 500, "two copies": 750, "4+2": 1000, "other disks": 60, "short": 0, "full": 0}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(storedState))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if now, err := (Store{}).decode(raw); err == nil && now.Check() != nil {
			t.Error("an invalid state was accepted")
		}
	})
}

func TestOnlyTheHolderFencesEarlierServers(t *testing.T) {
	f := cephtest.NewFake()
	c := f.Connect()
	st := Store{Connect: func(context.Context) (ceph.Cluster, error) { return c, nil }}
	st.Swap(t.Context(), State{Holder: "a"})
	record := func(machine string, own ceph.ClientAddress, wantFenced ...ceph.ClientAddress) {
		t.Helper()
		err := st.RecordClients(t.Context(), machine, map[ceph.ClientAddress]share.ID{own: 1})
		if err != nil || !slices.Equal(f.Fenced(), wantFenced) {
			t.Errorf("the fenced clients are %q, %v", f.Fenced(), err)
		}
	}
	record("a", "10.0.0.1:0/1")
	record("b", "10.0.0.2:0/2")
	st.Update(t.Context(), func(now *State) error { now.Holder = "b"; return nil })
	record("b", "10.0.0.2:0/2", "10.0.0.1:0/1")
	record("a", "10.0.0.1:0/3", "10.0.0.1:0/1")
}
