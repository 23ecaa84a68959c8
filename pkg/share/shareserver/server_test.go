package shareserver

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestAMissingPackageIsNamed(t *testing.T) {
	has := func(file string) bool { return !strings.Contains(file, "nss_wrapper") && file != "smbd" }
	if err := checkPackages(has, []share.Protocol{share.SMB}); err == nil || !strings.HasSuffix(err.Error(), " libnss-wrapper samba`") {
		t.Errorf("SMB: %v", err)
	}
	if err := checkPackages(has, []share.Protocol{share.NFS}); err != nil {
		t.Errorf("NFS: %v", err)
	}
}

func TestAMountIsServedOnlyWhileItWorksAndCanBeFenced(t *testing.T) {
	recorded := []ceph.ClientAddress{"10.0.0.1:0/7"}
	m := &mount{fuse: fuse{client: cephClient{address: recorded[0]}}}
	check := func(what string, recorded []ceph.ClientAddress, want share.State) {
		if got := m.status(recorded); got.State != want {
			t.Errorf("%s: %+v", what, got)
		}
	}
	check("not mounted", recorded, share.Starting)
	m.responded = time.Now()
	check("not recorded", nil, share.Starting)
	check("recorded", recorded, share.Available)
	m.responded, m.probing = time.Now().Add(-time.Minute), make(chan measurement)
	check("hung", recorded, share.Unavailable)
	if got := new(inspector).measure(share.Share{}, t.TempDir(), ""); !errors.Is(got.err, errNotMounted) {
		t.Errorf("an empty mount point: %+v", got)
	}
}

func TestNoProcessIsKilledOutsideOfTheSandbox(t *testing.T) {
	killProcesses(func(path string) bool {
		t.Errorf("%s was considered", path)
		return false
	})
}

func TestTimeWithoutChecksDoesNotCountAsAHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Streak
		s.Extend()
		time.Sleep(time.Hour)
		started := time.Now()
		for !s.Extend() {
			time.Sleep(time.Second)
		}
		if took := time.Since(started); took != hangTimeout+time.Second {
			t.Errorf("the program hangs after %s", took)
		}
	})
}

func TestTwoNFSServersHaveNoIdentityInCommon(t *testing.T) {
	conf := string(ganeshaConfig(Spec{Config: share.Config{Server: "abc", Shares: []share.Share{{ID: 1, NFS: &share.NFSAccess{}}}}}))
	for _, option := range []string{"Server_Scope", "Server_Owner", "UserId", "namespace", "nodeid", "User_Id"} {
		if !regexp.MustCompile(option + ` = "[^"]*-abc`).MatchString(conf) {
			t.Errorf("%s does not depend on the server:\n%s", option, conf)
		}
	}
}

func TestAnNFSServerThatRejectsItsConfigurationIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for output, wantFailure := range map[string]bool{"CRIT :Error while parsing\n": true, "EVENT :Reread exports complete\n": false} {
			g := &newServer(slog.New(slog.DiscardHandler)).ganesha
			g.isReloading.Store(true)
			g.followLog(io.NopCloser(strings.NewReader(output)))
			for range 2 * hangTimeout / probeInterval {
				g.checkClients(t.Context())
				time.Sleep(probeInterval)
			}
			if (g.failure != nil) != wantFailure || g.isReloading.Load() {
				t.Errorf("after %q, the failure is %v", output, g.failure)
			}
		}
	})
}

func TestEachSnapshotIsOnePreviousVersion(t *testing.T) {
	volume, group := t.TempDir(), t.TempDir()
	v := &versions{
		dir: t.TempDir(), timeOf: func(snapshot) (time.Time, error) { return time.Unix(86400, 0), nil }, bind: os.Symlink, unbind: os.Remove,
	}
	expect := func(err error, want ...string) {
		t.Helper()
		current, unread := listSnapshots(volume)
		earlier, earlierUnread := listEarlierSnapshots(group, []string{"old", "removed"})
		err = cmp.Or(err, unread, earlierUnread, v.update(append(earlier, current...)))
		if got, _ := fs.Glob(os.DirFS(v.dir), "*"); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	const first, second = "@GMT-1970.01.02-00.00.00", "@GMT-1970.01.02-00.00.01"
	expect(os.MkdirAll(volume+"/.snap/a", 0o755), first)
	expect(errors.Join(os.MkdirAll(group+"/old/.snap/b/files", 0o755), os.MkdirAll(group+"/old/.snap/b/.trash", 0o755),
		os.MkdirAll(group+"/other/.snap/c/files", 0o755)), first, second)
	expect(os.Remove(volume+"/.snap/a"), second)
}

func TestTheVersionsOfOneSecondKeepTheirOrder(t *testing.T) {
	older, newer := snapshot{"older", t.TempDir()}, snapshot{"newer", t.TempDir()}
	v := &versions{dir: t.TempDir(), bind: os.Symlink, timeOf: func(s snapshot) (time.Time, error) {
		return time.Unix(0, map[snapshot]int64{older: 1, newer: 2}[s]), nil
	}}
	if err := v.update([]snapshot{newer, older}); err != nil || v.targets[older] >= v.targets[newer] {
		t.Errorf("got %v, %v", v.targets, err)
	}
}

func TestTheSpaceScriptReportsAtMostTheLimit(t *testing.T) {
	script := filepath.Join(t.TempDir(), "space")
	for _, isKnown := range []bool{true, false} { // the last limit stays
		err := writeSpaceScript(script, t.TempDir(), 7*storage.KiB, isKnown)
		out, failed := run(t.Context(), command.Cmd{Name: "sh", Args: []string{script}})
		if err = cmp.Or(err, failed); err != nil || !regexp.MustCompile(`^\d+ 7 1024\n$`).Match(out) {
			t.Errorf("got %q, %v", out, err)
		}
	}
}

func TestOnlyTimeMachineMayCacheFiles(t *testing.T) {
	for _, timeMachine := range []bool{false, true} {
		conf := string(sambaConfig(Spec{}, []share.Share{{SMB: &share.SMBAccess{TimeMachine: timeMachine}}}, version{4, 22}))
		if strings.Contains(conf, "\noplocks = false\n") == timeMachine || !strings.Contains(conf, "\nsmb3 directory leases = no\n") {
			t.Error(conf)
		}
	}
}

func FuzzParseVersion(f *testing.F) {
	samples := map[string]version{
		"Version 4.17.12-Debian\n": {4, 17}, "NFS-Ganesha Release = V4.3\n": {4, 3}, "NFS-Ganesha Release = V9.14\n": {9, 14}, "": {},
	}
	for text := range samples {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := parseVersion([]byte(text))
		if want, isSample := samples[text]; isSample && got != want || got.isBefore(0, 0) {
			t.Errorf("got %v", got)
		}
	})
}
