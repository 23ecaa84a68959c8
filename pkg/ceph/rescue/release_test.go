package rescue

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// tools fakes the programs of one Ceph release, on a node with osd.0.
type tools struct {
	release int
	label   string
	newest  string // in the label of an OSD on a claim
	opened  bool
}

func (c *tools) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	switch cmd.Args[0] {
	case "--version":
		return command.Result{Stdout: fmt.Appendf(nil, "ceph version %d.2.1", c.release)}, nil
	case "show-label":
		return command.Result{Stdout: fmt.Appendf(nil, `{"disk": {"require_osd_release": %q, "holdfast_release": %q}}`, c.label, c.newest)}, nil
	case "prime-osd-dir":
		return command.Result{}, os.WriteFile(filepath.Join(cmd.Args[slices.Index(cmd.Args, "--path")+1], "whoami"), []byte("0"), 0o600)
	}
	c.opened = true
	return command.Result{}, nil
}

func nodeWith(t *testing.T, ceph *tools, file, content string) *Node {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, file)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	return &Node{
		Paths: config.Paths{Dir: dir}, Runner: ceph, Wishes: daemon.Wishes{Dir: t.TempDir()},
		OSDs: func(context.Context) ([]OSD, error) { return []OSD{{Disk: "disk", Device: "disk"}}, nil },
	}
}

func TestANodeReportsStoresOfAWrongRelease(t *testing.T) {
	for _, test := range []struct {
		release       int
		file, content string
		newer, older  bool
	}{
		{18, "mon.a/min_mon_release", "reef", false, false}, {20, "mon.a/min_mon_release", "reef", false, false},
		{18, "mon.a/min_mon_release", "tentacle", true, false}, {18, "mon.a/holdfast-release", "20", true, false},
		{18, "release-of-osd.0", "20", true, false}, {20, "mon.a/min_mon_release", "pacific", false, true},
	} {
		report, err := nodeWith(t, &tools{release: test.release}, test.file, test.content).buildReport(t.Context(), false)
		examined := len(report.Stores) == 1 && strings.Contains(report.Stores[0].Wrong, "its directory contains no store")
		if err != nil || (report.NewerRelease != "") != test.newer || (report.OlderRelease != "") != test.older ||
			examined == (test.newer || test.older) {
			t.Errorf("%+v: %+v, %v", test, report, err)
		}
	}
}

func TestAWrongReleaseOpensNoOSD(t *testing.T) {
	for _, test := range []struct {
		release         int
		label, recorded string
		want            error
	}{
		{18, "18", "18", nil}, {20, "18", "", nil}, {20, "", "", nil},
		{18, "20", "", errRelease}, {18, "18", "20", errRelease}, {20, "16", "", errRelease}, {20, "", "16", errRelease},
	} {
		ceph := &tools{release: test.release, label: test.label}
		done, err := nodeWith(t, ceph, "release-of-osd.0", test.recorded).collect(t.Context(), Collection{Name: "c"})
		if !errors.Is(err, test.want) || ceph.opened != (test.want == nil) {
			t.Errorf("%+v: opened %v, %+v, %v", test, ceph.opened, done, err)
		}
	}
}

func TestAnOlderReleaseDoesNotOpenAClaimDuringAnUpgrade(t *testing.T) {
	ceph := &tools{release: 18, label: "18", newest: "20"}
	if _, err := nodeWith(t, ceph, "other", "").collect(t.Context(), Collection{Name: "c"}); !errors.Is(err, errRelease) || ceph.opened {
		t.Errorf("opened %v, %v", ceph.opened, err)
	}
}

func TestAnAdoptionOpensNoOlderStoreUnlessTheUserHasNamedTheImage(t *testing.T) {
	for release, isOpened := range map[int]bool{18: true, 20: false} {
		ceph := &tools{release: release, label: "18"}
		report, err := nodeWith(t, ceph, "mon.a/min_mon_release", "reef").buildReport(t.Context(), true)
		if err != nil || (report.OlderRelease == "") != isOpened {
			t.Errorf("Ceph %d: %+v, %v", release, report, err)
		}
		_, err = nodeWith(t, ceph, "other", "").collect(t.Context(), Collection{Name: "c", KeepRelease: true})
		if ceph.opened != isOpened || errors.Is(err, errRelease) == isOpened {
			t.Errorf("Ceph %d: the OSD was opened: %t, %v", release, ceph.opened, err)
		}
	}
}
