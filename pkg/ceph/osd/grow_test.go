package osd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// The values in the recorded label that ceph-osd wrote.
const (
	madeFSID = "99999999-8888-4777-8666-555555555555"
	madeUUID = "11111111-2222-4333-8444-555555555555"
)

// world fakes a node whose volume holds osd.7: the cluster's responses, the programs that are run, and whether the OSD runs.
type world struct {
	answers map[string]string
	fails   error
	opened  []string // the store's block device at each expansion
	runs    bool
	manager error // the result of every manager command
}

func (w *world) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	return []byte(w.answers[cmd["prefix"].(string)]), nil
}

func (w *world) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, cmp.Or(w.manager, errors.New("nobody asks"))
}

func (w *world) Start(context.Context, int) error { w.runs = true; return nil }
func (w *world) Stop(context.Context, int) error  { w.runs = false; return nil }

func (w *world) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	i := slices.Index(cmd.Args, "--path")
	to, err := os.Readlink(filepath.Join(cmd.Args[i+1], "block"))
	w.opened = append(w.opened, to)
	return command.Result{}, errors.Join(err, w.fails)
}

// volume creates a node with a stack's volume that has the given kernel name and holds osd.7.
func volume(t *testing.T, kernel string) (*Node, *world, stack.Volume) {
	t.Helper()
	label, err := os.ReadFile("../../disk/signature/testdata/bluestore-16.2.label")
	if err != nil {
		t.Fatal(err)
	}
	m := disktest.New(t)
	m.Add(disktest.Disk{
		Name: kernel, Device: "253:" + strings.TrimPrefix(kernel, "dm-"), Size: 1 << 31, Place: "virtual", Slaves: []string{"md0"}, Head: label,
		Attributes: map[string]string{"dm/name": "hf--bulk-data"},
	})
	w := &world{
		answers: map[string]string{
			"osd dump": `{"osds": [{"osd": 7, "uuid": "` + madeUUID + `"}]}`, "auth get-key": `{"key": "AQABAAAAAgAAABAABwcHBwcHBwcHBwcHBwcHBw=="}`,
		},
	}
	n := &Node{
		Cluster: w, Daemons: w, Run: w, FSID: madeFSID, Paths: config.Paths{Dir: t.TempDir()},
		Disks: disk.NewScanner(disk.Config{Root: m.Root, Images: true, FSID: madeFSID, Volumes: []string{"hf--bulk-data"}}),
	}
	store := n.store(7)
	err = errors.Join(os.MkdirAll(store, 0o750), os.MkdirAll(filepath.Dir(n.Paths.Keyring("osd.7")), 0o750),
		os.WriteFile(filepath.Join(store, "ready"), nil, 0o600), os.WriteFile(filepath.Join(store, "type"), nil, 0o600), os.Symlink("/dev/dm-0",
			filepath.Join(store, "block")))
	if err != nil {
		t.Fatal(err)
	}
	return n, w, stack.Volume{Group: "hf-bulk", Name: "data", OSD: &stack.OSD{UUID: madeUUID}}
}

func TestOSDGrowsOnItsCurrentDevice(t *testing.T) {
	n, w, v := volume(t, "dm-3") // before the boot it was dm-0
	g := Growth{ID: 7, UUID: madeUUID, Disk: VolumeDisk(v)}
	if err := n.growth().expand(t.Context(), g); err != nil || len(w.opened) != 1 || filepath.Base(w.opened[0]) != "dm-3" {
		t.Errorf("expanded %v, %v", w.opened, err)
	}
	if w.runs {
		t.Error("it runs while it is expanded")
	}
	w.fails, w.runs = errors.New("no"), true
	if err := n.growth().expand(t.Context(), g); !errors.Is(err, w.fails) || !w.runs {
		t.Errorf("a failure leaves it running: %v, %v", w.runs, err)
	}
	w.runs = true
	other := g
	other.UUID = "11111111-2222-4333-8444-666666666666"
	if err := n.growth().expand(t.Context(), other); !errors.Is(err, fault.Precondition) || len(w.opened) != 2 || !w.runs {
		t.Errorf("another OSD is there: expanded %v, %v", w.opened, err)
	}
}

func TestOSDIsInterruptedOnlyAfterTheManagerResponded(t *testing.T) {
	n, w, _ := volume(t, "dm-0")
	n.Wait = 10 * time.Millisecond
	w.answers["osd dump"] = `{"osds": [{"osd": 7, "up": 1, "uuid": "` + madeUUID + `"}]}`
	w.answers["status"] = `{"mgrmap": {"available": true},
		"pgmap": {"num_pgs": 1, "pgs_by_state": [{"state_name": "active+clean", "count": 1}]}}`
	for class, want := range map[error]error{fault.Busy: nil, fault.Unavailable: fault.Unavailable} {
		w.manager = class
		if err := n.growth().awaitStoppable(t.Context(), Growth{ID: 7, Interrupt: true}); !errors.Is(err, want) {
			t.Errorf("ok-to-stop fails with %q: got %v, want %v", class, err, want)
		}
	}
	w.manager = fault.New(fault.Unavailable, "no active mgr")
	for _, err := range []error{n.growth().awaitStoppable(t.Context(), Growth{ID: 7}), n.awaitSafe(t.Context(), 7)} {
		if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), w.manager.Error()) {
			t.Errorf("got %v, want a timeout with the manager's error", err)
		}
	}
}

func TestStackGrowsTheOSDThatIsOnItsVolume(t *testing.T) {
	n, w, v := volume(t, "dm-0")
	for _, c := range []struct{ uuid, dump, want string }{
		{madeUUID, w.answers["osd dump"], "osd.7"},
		{"11111111-2222-4333-8444-666666666666", w.answers["osd dump"], "osd.7"}, // an administrator has recreated the OSD
		{madeUUID, `{"osds": []}`, ""},
		{madeUUID, `{"osds": [{"osd": 7, "uuid": "` + madeUUID + `", "state": ["destroyed"]}]}`, ""},
	} {
		v.OSD.UUID, w.answers["osd dump"] = c.uuid, c.dump
		steps, err := growOnVolume(t.Context(), n, v)
		if err != nil || (c.want == "") != (len(steps) == 0) || len(steps) > 0 && !strings.Contains(steps[0].What, c.want) {
			t.Errorf("%s in %s: %v, %v", c.uuid, c.dump, steps, err)
		}
	}
}

func TestWaitThatEndsDuringACallKeepsThePreviousResult(t *testing.T) {
	dead := fault.New(fault.Unavailable, "no active mgr")
	for _, previous := range []error{dead, nil} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := (&Node{Wait: time.Minute}).awaitThroughOutage(t.Context(), "consent", func(ctx context.Context) (bool, error) {
				if calls++; calls == 1 {
					return false, previous
				}
				<-ctx.Done()
				return false, ctx.Err()
			})
			if !errors.Is(err, fault.Unavailable) || strings.Contains(err.Error(), dead.Error()) != (previous != nil) {
				t.Errorf("after %v: got %v", previous, err)
			}
		})
	}
}

func TestLongWaitReportsItsReason(t *testing.T) {
	for takes, want := range map[time.Duration]string{20 * time.Second: "", time.Minute: "[waiting for copies][]"} {
		synctest.Test(t, func(t *testing.T) {
			got, started := "", time.Now()
			n, _ := Connect(func(context.Context) (*Node, error) { return &Node{}, nil }).
				reportingTo(func(p executor.Progress) { got += "[" + p.Held + "]" }, 0)(t.Context())
			err := n.await(t.Context(), "copies", func(context.Context) (bool, error) { return time.Since(started) > takes, nil })
			if err != nil || got != want {
				t.Errorf("a wait of %s reported %q, %v; want %q", takes, got, err, want)
			}
		})
	}
}

func TestWaitWhoseOnlyCallHangsReportsThatCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := errors.New(`manager command "osd ok-to-stop"`)
		err := (&Node{Wait: time.Minute}).awaitThroughOutage(t.Context(), "consent", func(ctx context.Context) (bool, error) {
			<-ctx.Done()
			return false, hung
		})
		if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), hung.Error()) {
			t.Errorf("got %v", err)
		}
	})
}
