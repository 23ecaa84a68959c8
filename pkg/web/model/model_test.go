package model

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

func TestADiskIsIdentifiedOnlyByWhatNoOtherDiskHas(t *testing.T) {
	node := agentapi.Node{Disks: []agentapi.Disk{
		{ID: "a", Device: "sda", Serial: "WD-X11234", Bay: "Slot 1"},
		{ID: "b", Device: "sdb", Serial: "WD-Y21234"},
		{ID: "c", Device: "sdc", Serial: "USB0000", Bay: "Slot 3"},
		{ID: "d", Device: "sdd", Serial: "usb0000", Path: "usb-0:4"},
		{ID: "path.virtio-5", Device: "vde"},
	}}
	for _, c := range []struct {
		disk              plan.DiskID
		proof             Proof
		accepted, refused []string
	}{
		{"a", BySerial, []string{"WD-X11234", " wd-x11234 ", "11234"}, []string{"", "1234", "234", "WD-X", "WD-Y21234", "Slot 1", "sda", "a"}},
		{"c", ByBay, []string{"slot 3"}, []string{"USB0000", "0000", "3", "ot 3"}},
		{"d", ByPath, []string{"usb-0:4"}, []string{"usb0000", "-0:4"}},
		{"path.virtio-5", ByID, []string{"path.virtio-5", "io-5"}, []string{"vde", ""}},
		{"naa.5000dead", ByID, []string{"dead"}, []string{"ead", "WD-X11234"}}, // a missing disk
	} {
		stake := stakeOf(node, plan.Disk{ID: c.disk, Use: plan.Take})
		if stake.Proof != c.proof {
			t.Errorf("disk %s is identified by its %s, want %s", c.disk, stake.Proof, c.proof)
		}
		for _, typed := range c.accepted {
			if err := stake.Check(typed); err != nil {
				t.Errorf("disk %s, %q: %v", c.disk, typed, err)
			}
		}
		for _, typed := range c.refused {
			if err := stake.Check(typed); !errors.Is(err, fault.Denied) {
				t.Errorf("disk %s, %q: %v, want a refusal", c.disk, typed, err)
			}
		}
	}
}

func TestThePartsOfTheSpaceAddUpWhateverCephReports(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	size := func() storage.Bytes { return storage.Bytes(random.Int64N(1 << random.IntN(50))) }
	for range 2000 {
		o := Overview{Raw: size(), RawUsed: size()}
		for range random.IntN(3) {
			o.Pools = append(o.Pools, Pool{Name: "p", Size: random.IntN(7), Data: random.IntN(4), Stored: size(), Available: size()})
		}
		if s := o.Space(); s.Stored+s.Available+s.Copies+s.Unusable != o.Raw || min(s.Stored, s.Available, s.Copies, s.Unusable) < 0 {
			t.Fatalf("%+v gives %+v", o, s)
		}
	}
	o := Overview{Raw: 3000, RawUsed: 600, Pools: []Pool{
		{Name: ".holdfast", Size: 3, Data: 1, Stored: 110, Available: 1}, {Name: "rbd", Size: 3, Data: 2, Stored: 100, Available: 1500},
	}}
	if got, want := o.Space(), (Space{Stored: 210, Available: 1500, Copies: 1140, Unusable: 150}); got != want {
		t.Errorf("an erasure-coded pool gives %+v, want %+v", got, want)
	}
}

func TestAnErrorKeepsItsClassOnTheWire(t *testing.T) {
	server := httptest.NewServer(jsonrpc.Handle(func(_ context.Context, a Action) (Result, error) {
		return Result{}, fault.New(fault.Denied, "not %s", a.Name)
	}))
	client := Client{HTTP: server.Client(), URL: server.URL, Peer: "the peer"}
	if _, err := client.Act(t.Context(), Action{Name: "사진"}); !errors.Is(err, fault.Denied) || err.Error() != "not 사진" {
		t.Errorf("Act returns %v", err)
	}
	server.Close()
	if _, err := client.Overview(t.Context()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("without a server, Overview returns %v", err)
	}
}

func TestOnlyEncryptedOrLocalURLsAreAccepted(t *testing.T) {
	for text, valid := range map[string]bool{
		"https://nas.example/a/b": true, "https://[2001:db8::1]:8470": true, "http://localhost:9000/": true, "http://nas.example/": false,
		"nas.example": false, "https://u:p@nas.example/": false, "https://nas.example/?a": false, "https://nas.example//x": false,
		"https://nas.example/../": false,
	} {
		if _, _, err := ParseExposure(text, nil); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, _, err := ParseExposure("", []string{"10.0.0.0/8", "::1", "proxy"}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a proxy's name returns %v", err)
	}
}
