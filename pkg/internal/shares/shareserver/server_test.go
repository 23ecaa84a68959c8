package shareserver

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/tests/bubble"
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
	m := &mount{client: cephClient{address: recorded[0]}}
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
	if got := measureMount(t.TempDir()); !errors.Is(got.err, errNotMounted) {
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
	bubble.Test(t, func(t *testing.T) {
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
	bubble.Test(t, func(t *testing.T) {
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
	snapshots, links := t.TempDir(), t.TempDir()
	expect := func(err error, want ...string) {
		t.Helper()
		err = cmp.Or(err, linkVersions(snapshots, links, func(string) (time.Time, error) { return time.Unix(86400, 0), nil }))
		if got, _ := fs.Glob(os.DirFS(links), "*"); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	const first, second = "@GMT-1970.01.02-00.00.00", "@GMT-1970.01.02-00.00.01"
	expect(os.Mkdir(snapshots+"/a", 0o755), first)
	expect(os.Mkdir(snapshots+"/b", 0o755), first, second)
	expect(os.Remove(snapshots+"/a"), second)
}
