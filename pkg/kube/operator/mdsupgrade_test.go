package operator

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// testMDSUpgrade changes the image of a file system with two ranks and standby-replay. Real servers run in place of the pods.
func (b *realBed) testMDSUpgrade(t *testing.T) {
	b.ceph.Commands(t, "fs flag set enable_multiple true --yes-i-really-mean-it")
	defer b.ceph.Commands(t, "fs fail ranks", "fs rm ranks --yes-i-really-mean-it",
		"config set mon mon_allow_pool_delete true", // leftover pools would reduce other pools' PGs
		"osd pool rm ranks-data ranks-data --yes-i-really-really-mean-it",
		"osd pool rm ranks-metadata ranks-metadata --yes-i-really-really-mean-it",
		"config rm mon mon_allow_pool_delete")
	fs := &v1alpha1.CephFilesystem{ObjectMeta: metaOf("ranks")}
	fs.UID, fs.Spec.DataPools = "u-ranks", []v1alpha1.DataPoolSpec{{Name: "data"}}
	fs.Spec.MetadataServer.ActiveCount, fs.Spec.MetadataServer.ActiveStandby = 2, true
	s := *b.site
	b.observer.Assume(name, operatortest.Observed("a"))
	defer b.observer.Assume(name, observe.Observation{})
	images, servers := map[string]string{}, map[string]*os.Process{} // by server
	for _, image := range []string{"old", "new"} {
		s.Builder.Image = image
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		var waits error
		err := wait.Until(ctx, 500*time.Millisecond, func() (bool, error) {
			before, err := admin.FindFilesystem(ctx, s, fs.Name)
			if err != nil {
				return false, err
			}
			waits = b.resources.EnsureFilesystem(ctx, &s, fs)
			done := b.runMetadataServers(t, images, servers, image, before)
			status := b.ceph.Tool(t, "ceph", "status", "--format=json")
			return done && waits == nil && before.Active() == 2 && strings.Count(status, "up:standby-replay") == 2 &&
				before.MDSMap.StandbysWanted == 2, nil
		})
		cancel()
		if err != nil {
			t.Fatalf("two ranks and standby-replay with the %s image: %v; %v; %v", image, err, waits, images)
		}
		if seen, err := observe.Take(t.Context(), b.site, &admin.Observer{}); err != nil || !seen.State().Serving {
			t.Error("a server in standby-replay keeps all daemons from restarting")
		}
	}
	b.loseRankWithFollower(t, servers)
	b.forgetRanks(t, &s, fs)
}

// loseRankWithFollower kills the server of rank 1 and its follower, as a power cut of their node would.
func (b *realBed) loseRankWithFollower(t *testing.T, servers map[string]*os.Process) {
	t.Helper()
	before, err := admin.FindFilesystem(t.Context(), b.site, "ranks")
	if err != nil {
		t.Fatal(err)
	}
	var killed []string
	for _, server := range before.MDSMap.Info {
		if server.Rank == 1 {
			killed = append(killed, server.Name)
			if err := servers["mds."+server.Name].Kill(); err != nil {
				t.Fatal(err)
			}
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	upkeep, wasSilent := rollout.Upkeep{Log: slog.New(slog.NewTextHandler(t.Output(), nil))}, false
	err = wait.Until(ctx, time.Second, func() (bool, error) {
		seen, err := observe.Take(ctx, b.site, &admin.Observer{})
		if err != nil {
			return false, err
		}
		if seen.Status.HasSilentMDS() {
			wasSilent = true
			verdict := admin.Evidence{Snapshot: seen.Snapshot, Probe: health.ProbeWritten}.Report().Verdict
			if verdict.Writes == "work" {
				t.Errorf("the verdict is %+v", verdict)
			}
		}
		if err := upkeep.RunUrgent(ctx, rollout.Round{Ceph: b.site, Seen: seen.Snapshot}); err != nil {
			return false, err
		}
		now, err := admin.FindFilesystem(ctx, b.site, "ranks")
		return err == nil && now.Active() == 2 && !slices.ContainsFunc(now.ServersOfAllRanks(), func(name string) bool {
			return slices.Contains(killed, name)
		}), err
	})
	if err != nil || len(killed) != 2 || !wasSilent {
		t.Fatalf("after the loss of %v, whose silence was seen: %t: %v", killed, wasSilent, err)
	}
}

// forgetRanks leaves the monitors with only the pools of a file system that has two ranks, as after a monitor rebuild.
func (b *realBed) forgetRanks(t *testing.T, s *resources.Connection, fs *v1alpha1.CephFilesystem) {
	t.Helper()
	expect := func(want error, joinable bool) {
		t.Helper()
		if err := b.resources.EnsureFilesystem(t.Context(), s, fs); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		now, err := admin.FindFilesystem(t.Context(), s, fs.Name)
		if err != nil || now == nil || now.IsJoinable() != joinable || now.MDSMap.Max != 1 {
			t.Errorf("the file system is %+v, %v", now, err)
		}
	}
	b.ceph.Commands(t, "fs fail ranks", "fs rm ranks --yes-i-really-mean-it")
	for range 2 {
		expect(admin.ErrSeveralRanks, false)
	}
	b.ceph.Commands(t, "fs set ranks joinable true")
	expect(admin.ErrForgottenRank, true)
}

// runMetadataServers starts a server for each new Deployment and reports whether all servers have the wanted image. The Deployments never
// become available, so no restart rule delays their changes. The caller passes the file system's state from before the Deployments were
// last applied.
func (b *realBed) runMetadataServers(
	t *testing.T, images map[string]string, servers map[string]*os.Process, wanted string, now *commands.Filesystem,
) bool {
	t.Helper()
	var list appsv1.DeploymentList
	if err := b.List(t.Context(), &list, client.MatchingLabels{pods.LabelKind: "mds"}); err != nil {
		t.Fatal(err)
	}
	all := len(list.Items) > 0
	for _, d := range list.Items {
		server := d.Labels[pods.LabelDaemon]
		switch had := images[server]; {
		case had == "":
			keyring := filepath.Join(t.TempDir(), "keyring")
			if err := os.WriteFile(keyring, []byte(b.ceph.Tool(t, "ceph", "auth", "get-or-create", server)), 0o600); err != nil {
				t.Fatal(err)
			}
			conf := filepath.Join(b.ceph.Dir, "ceph.conf")
			cmd := exec.CommandContext(t.Context(), "ceph-mds", "-f", "-c", conf, "-n", server, "-k", keyring)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			servers[server] = cmd.Process
			t.Cleanup(func() { _ = cmd.Wait() })
		case had != workloads.ImageOf(&d) && (now.MDSMap.Max != 1 || len(now.MDSMap.Info) != 1):
			t.Errorf("%s gets the image %s while the file system is %+v", server, workloads.ImageOf(&d), now.MDSMap)
		}
		images[server], all = workloads.ImageOf(&d), all && workloads.ImageOf(&d) == wanted
		d.Status.ObservedGeneration, d.Status.UpdatedReplicas = d.Generation, 1
		if err := b.Status().Update(t.Context(), &d); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func TestRestartsWaitForDamagedAndStalePGs(t *testing.T) {
	for state, want := range map[pgstate.State]string{
		"active+clean": "", "active+remapped+backfilling": "", "active+undersized": "is degraded",
		"active+clean+inconsistent": "damaged", "stale+active+clean": "unknown",
	} {
		seen := operatortest.WithPGs(operatortest.Observed("a"), state)
		reason := decide.WhyNotRestart(decide.Daemon{Kind: decide.OSD}, "", nil, seen.State())
		if !strings.Contains(reason, want) || (reason == "") != (want == "") {
			t.Errorf("%s: an OSD waits because of %q, want %q", state, reason, want)
		}
	}
}
