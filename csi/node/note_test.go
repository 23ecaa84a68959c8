package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// noted returns the node's fence note, or nil if there is none.
func (r *rig) noted() *fence.Note {
	r.t.Helper()
	stored, err := fence.Notes(r.ceph.Connect(), "").Read(r.t.Context(), r.noteName(r.volume))
	r.must(err)
	if stored == nil {
		return nil
	}
	return &stored.Value
}

// change edits the note as a controller would. If the callback returns nil, the note is removed.
func (r *rig) change(to func(*fence.Note) *fence.Note) {
	r.t.Helper()
	notes := fence.Notes(r.ceph.Connect(), "")
	stored, err := notes.Read(r.t.Context(), r.noteName(r.volume))
	r.must(err)
	value := stored.Value
	if note := to(&value); note != nil {
		_, err = notes.Write(r.t.Context(), r.noteName(r.volume), stored, *note)
	} else {
		err = notes.Remove(r.t.Context(), stored)
	}
	r.must(err)
}

func fenced(n *fence.Note) *fence.Note {
	now := time.Now()
	n.Fenced = &now
	return n
}

func TestTheNoteNamesTheClientBeforeAnythingIsWritten(t *testing.T) {
	r := newRig(t)
	r.ceph.Hook(func(op string) error {
		if !strings.HasPrefix(op, "Images.SetMetadata") { // mkfs begins
			return nil
		}
		r.ceph.Hook(nil)
		if n := r.noted(); n == nil || len(n.Clients) != 1 || n.Clients[0].Address != "10.0.0.9:0/1" || n.Attaching != "" {
			t.Errorf("mkfs begins, and the note says %+v", n)
		}
		return nil
	})
	r.must(r.stageAs(mounted("", rwo)))
	if n := r.noted(); n == nil || n.Node != "hf1:노드-1" || n.Volume != r.volume || n.Boot != r.boot {
		t.Errorf("the note says %+v", n)
	}
	r.must(r.unstageIt())
	if n := r.noted(); n != nil {
		t.Errorf("unstaged, and the note says %+v", n)
	}
}

func TestAVolumeThatIsTakenWhileItIsAttachedIsNotUsed(t *testing.T) {
	r := newRig(t)
	r.ceph.Hook(func(op string) error {
		if strings.HasPrefix(op, "Images.Watchers") && len(r.machine.attached) == 0 {
			r.ceph.Hook(nil)
			r.change(func(*fence.Note) *fence.Note { return nil })
		}
		return nil
	})
	r.wants(r.stageAs(mounted("", rwo)), fault.Aborted)
	if len(r.machine.attached) != 0 || r.machine.count("mkfs.ext4") != 0 {
		t.Errorf("attached: %v, mkfs ran %d times", r.machine.attached, r.machine.count("mkfs.ext4"))
	}
}

func TestWhatWasFencedIsReplaced(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	r.change(fenced)
	stats, err := r.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: r.volume, VolumePath: r.staging})
	r.must(err)
	if c := stats.GetVolumeCondition(); !c.GetAbnormal() || !strings.Contains(c.GetMessage(), "fenced") {
		t.Errorf("the condition is %v", c)
	}
	r.must(r.stageAs(mounted("", rwo)))
	if n := r.noted(); n.Fenced != nil || len(n.Clients) != 1 || n.Clients[0].Address != "10.0.0.9:0/2" {
		t.Errorf("staged anew, and the note says %+v", n)
	}
}

func TestAClientThatLivesOnStaysInTheNote(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	client := r.machine.clients[r.volume]
	r.ceph.Hook(func(string) error { // unstaged, but its client still exists, e.g. in another mount namespace
		r.machine.mu.Lock()
		defer r.machine.mu.Unlock()
		r.machine.clients[r.volume] = client
		return nil
	})
	r.must(r.unstageIt())
	if n := r.noted(); n == nil || len(n.Clients) != 1 {
		t.Fatalf("the note says %+v", n)
	}
	if err := r.Sweep(t.Context()); !errors.Is(err, fault.Busy) {
		t.Errorf("a sweep over what lives: %v", err)
	}
	r.ceph.Hook(nil)
	delete(r.machine.clients, r.volume)
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n != nil {
		t.Errorf("it is gone, and the note says %+v", n)
	}
}

func TestThatAVolumeWasTakenIsForgottenInTheEnd(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	taken := time.Now().Add(5*time.Second - fencedNoteTTL)
	r.change(func(n *fence.Note) *fence.Note { n.Fenced = &taken; return n })
	client := r.machine.clients[r.volume]
	r.ceph.Hook(func(string) error { // the client is not yet known to be gone
		r.machine.mu.Lock()
		defer r.machine.mu.Unlock()
		r.machine.clients[r.volume] = client
		return nil
	})
	r.must(r.unstageIt())
	r.ceph.Hook(nil)
	delete(r.machine.clients, r.volume)
	r.unsettled.Store(false)
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n == nil || n.Fenced == nil || len(n.Clients) > 0 {
		t.Fatalf("a late staging would not see that the volume was taken: %+v", n)
	}
	for range 400 {
		if r.unsettled.Load() {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if !r.unsettled.Load() {
		t.Error("no sweep is asked for")
	}
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n != nil {
		t.Errorf("the note says %+v", n)
	}
}

func TestAClusterThatDoesNotAnswerDoesNotHoldUpUnstaging(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	r.ceph.Hook(func(string) error { return fault.New(fault.Unavailable, "no OSD") })
	r.must(r.unstageIt())
	r.ceph.Hook(nil)
	if r.noted() == nil {
		t.Fatal("a note went without an OSD")
	}
	r.restart()
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n != nil {
		t.Errorf("the note says %+v", n)
	}
}

func TestARebootEndsWhatANoteNames(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	r.boot = "another"
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n != nil {
		t.Errorf("the note says %+v", n)
	}
}

// A ceph-csi handle does not identify its driver, and each driver's service sweeps all of the node's notes.
func TestASweepLeavesWhatTheOtherDriverHas(t *testing.T) {
	other := map[storage.Driver]storage.Driver{storage.RBD: storage.CephFS, storage.CephFS: storage.RBD}
	for mounter, driver := range map[string]storage.Driver{
		attach.Krbd: storage.RBD, attach.FuseLoop: storage.RBD, attach.KernelFS: storage.CephFS, attach.UserFS: storage.CephFS,
	} {
		for _, recorded := range []storage.Driver{driver, ""} { // an earlier version recorded no driver
			r := newRig(t)
			r.volume = volumeid.Foreign{Cluster: "old", Location: 4, UUID: "7957e938-405a-11eb-bfd0-0050563001a1"}.String()
			note := fence.NewNote(recorded, r.id(), r.volume, r.boot, "", "", time.Now())
			note.Clients = []fence.Client{{Address: "10.0.0.9:0/7", Mounter: mounter}}
			_, err := fence.Notes(r.ceph.Connect(), "").Write(t.Context(), r.noteName(r.volume), nil, note)
			r.must(err)
			r.must(r.server(other[driver]).Sweep(t.Context()))
			if n := r.noted(); n == nil || len(n.Clients) != 1 {
				t.Errorf("%s, noted with driver %q: the other driver left %+v", mounter, recorded, n)
			}
			r.must(r.server(driver).Sweep(t.Context()))
			if n := r.noted(); n != nil {
				t.Errorf("%s, noted with driver %q: it is gone, and the note says %+v", mounter, recorded, n)
			}
		}
	}
}

func TestASweepLeavesWhatIsStaged(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo)))
	r.must(r.Sweep(t.Context()))
	if n := r.noted(); n == nil || len(n.Clients) != 1 {
		t.Errorf("the note says %+v", n)
	}
}

func TestANodeWithoutTheRightToNoteStillStages(t *testing.T) {
	r := newRig(t)
	r.ceph.Hook(func(op string) error {
		if strings.HasPrefix(op, "Objects.Read") || strings.HasPrefix(op, "Objects.Swap") {
			return fault.New(fault.Denied, "not permitted")
		}
		return nil
	})
	r.must(r.stageAs(mounted("", rwo)))
	r.must(r.unstageIt())
}

func TestOwnWatcherIsTheOneThatCameAndIsOfThisMachine(t *testing.T) {
	own := map[string]bool{"10.0.0.1": true, "fd00::1": true}
	old := []ceph.Watcher{{Address: "10.0.0.1:0/1", Client: 1}}
	for _, c := range []struct {
		name string
		now  []ceph.Watcher
		want []ceph.ClientAddress
	}{
		{"the one that came", append(old, ceph.Watcher{Address: "10.0.0.1:0/2", Client: 2}), []ceph.ClientAddress{"10.0.0.1:0/2"}},
		{"by IPv6", append(old, ceph.Watcher{Address: "v2:[fd00::1]:0/2", Client: 2}), []ceph.ClientAddress{"[fd00::1]:0/2"}},
		{"another machine's is not", append(old, ceph.Watcher{Address: "10.0.0.2:0/2", Client: 2}), nil},
		{"nor what was there", old, nil},
		{"nor is it chosen of two", append(old, ceph.Watcher{Address: "10.0.0.1:0/2", Client: 2},
			ceph.Watcher{Address: "10.0.0.1:0/3", Client: 3}), []ceph.ClientAddress{"10.0.0.1:0/2", "10.0.0.1:0/3"}},
		{"one client with two watches is one", append(old, ceph.Watcher{Address: "10.0.0.1:0/2", Client: 2},
			ceph.Watcher{Address: "10.0.0.1:0/2", Client: 2}), []ceph.ClientAddress{"10.0.0.1:0/2"}},
	} {
		got := newLocalWatchers(old, c.now, own)
		if len(got) != len(c.want) || len(got) > 0 && got[0] != c.want[0] {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// Flattening starts as soon as a clone exists and can take an hour. The controller may run on this machine.
func TestAnImageIsStagedWhileAControllerWorksOnIt(t *testing.T) {
	backend, site := &rbd.Backend{}, clustermap.Site{}
	for op, work := range map[string]func(context.Context, *record.Record) error{
		"Images.Flatten":  func(ctx context.Context, v *record.Record) error { return backend.Flatten(ctx, site, v, nil) },
		"Images.Sparsify": func(ctx context.Context, v *record.Record) error { return backend.Sparsify(ctx, site, v) },
	} {
		r := newRig(t)
		r.machine.mounter = attach.FuseLoop
		site.Cluster = r.ceph.Connect()
		self, err := site.Cluster.Self(t.Context())
		r.must(err)
		controller := ceph.Watcher{Address: string(self), Client: 1}
		staged := false
		r.ceph.Hook(func(now string) error {
			if !strings.HasPrefix(now, op) {
				return nil
			}
			r.ceph.Hook(nil)
			r.ceph.Watch("rbd", "", r.image, controller)
			r.must(r.stageAs(mounted("", rwo)))
			staged = true

			// Several clients run on this machine. The note must name the node's own client, even if the controller connected after the
			// node checked.
			r.ceph.Watch("rbd", "", r.image, ceph.Watcher{Address: "127.0.0.1:0/77", Client: 77})
			st := &staging{conn: r.ceph.Connect(), note: &fence.Stored[fence.Note]{}, context: volumeid.Context{Pool: "rbd", Image: r.image}}
			client, err := r.imageClient(t.Context(), st, attach.Device{Mounter: attach.FuseLoop}, false, nil)
			r.must(err)
			if client != "127.0.0.1:0/77" {
				t.Errorf("%s: the node's client is taken to be %s, the controller's is %s", op, client, self)
			}
			return nil
		})
		r.must(work(t.Context(), &record.Record{PoolID: 4, Incarnation: strings.Repeat("b", 32)}))
		if !staged {
			t.Errorf("%s: nothing was staged meanwhile", op)
		}
		// If the controller opens the image later for another purpose, such as an import, nodes must not use the image.
		if _, err := r.AwaitFree(t.Context(), r.images, r.image, 0); !errors.Is(err, fault.Precondition) ||
			!strings.Contains(err.Error(), controller.Address) {
			t.Errorf("%s is over: %v", op, err)
		}
	}
}

func TestAControllerThatDoesMoreThanItSaysIsAUser(t *testing.T) {
	r := newRig(t)
	r.must(r.images.SetMetadata(t.Context(), r.image, map[string]string{volumeid.WorkedOn: volumeid.Worker(r.image, "10.0.0.1:0/7")}))
	for _, class := range []error{nil, fault.Precondition} {
		r.ceph.Watch("rbd", "", r.image, ceph.Watcher{Address: "10.0.0.1:0/7", Client: 7})
		if _, err := r.AwaitFree(t.Context(), r.images, r.image, 0); !errors.Is(err, class) {
			t.Errorf("got %v, want class %v", err, class)
		}
	}
	r.must(r.images.CreateSnapshot(t.Context(), r.image, "s"))
	r.must(r.images.Clone(t.Context(), "clone", ceph.ImageSnapshotRef{Pool: "rbd", Image: r.image, Snapshot: "s"}, ceph.ImageSpec{}))
	r.ceph.Watch("rbd", "", "clone", ceph.Watcher{Address: "10.0.0.1:0/7", Client: 7})
	_, err := r.AwaitFree(t.Context(), r.images, "clone", 0)
	r.wants(err, fault.Precondition)
}

func TestAReadOnlyPublicationIsAttachedSo(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo))) // creates a file system
	r.must(r.unstageIt())
	request := r.request(mounted("", rwo))
	request.PublishContext = map[string]string{"readOnly": "true"}
	_, err := r.NodeStageVolume(t.Context(), request)
	r.must(err)
	if d := r.machine.attached[r.volume]; !d.ReadOnly {
		t.Errorf("attached as %+v", d)
	}
	r.wants(r.stageAs(mounted("", rwo)), fault.Exists)
}

// The journal of a copied file system may contain fsynced files, but it cannot be replayed on a read-only device.
func TestALogIsWrittenOutBeforeAVolumeIsRead(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("", rwo))) // creates a file system
	device := r.machine.attached[r.volume].Path
	r.must(r.unstageIt())
	request := r.request(mounted("", rwo))
	request.PublishContext = map[string]string{"readOnly": "true"}
	r.machine.dirty = map[string]bool{device: true}
	_, err := r.NodeStageVolume(t.Context(), request)
	r.must(err)
	if d := r.machine.attached[r.volume]; !d.ReadOnly || r.machine.dirty[device] {
		t.Errorf("attached as %+v, log to be written out: %v", d, r.machine.dirty)
	}
	r.must(r.unstageIt())

	// The log must not be replayed while another node is already reading the volume without having replayed it.
	r.machine.dirty = map[string]bool{device: true}
	other := fence.NewNote(storage.RBD, "hf1:other", r.volume, "boot", "", "", time.Now())
	_, err = fence.Notes(r.ceph.Connect(), "").Write(t.Context(), fence.Name("hf1:other", r.volume), nil, other)
	r.must(err)
	_, err = r.NodeStageVolume(t.Context(), request)
	r.must(err)
	if !r.machine.dirty[device] {
		t.Error("the log was written out below a reader")
	}
}
