package backup

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

func TestTheManualsPolicyForgetsOnlyScheduledBackupsOfOneVolume(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	page, err := os.ReadFile("../../docs/guides/backup-targets.md")
	must(t, err)
	documented := regexp.MustCompile(`(?s)restic -r /srv/backups (forget .*? --prune)`).FindSubmatch(page)
	if documented == nil {
		t.Fatal("the manual has no policy")
	}
	volume := Volume{Cluster: "c", Lineage: "l", Name: "data", Type: "rbd"}
	otherCluster, predecessor := volume, volume
	otherCluster.Cluster, predecessor.Lineage = "another", "earlier"
	var saved []Result
	for i, b := range []Backup{ // all on one day, of which the policy keeps the newest
		{Volume: volume, Scheduled: true}, {Volume: volume}, {Volume: otherCluster, Scheduled: true}, {Volume: predecessor, Scheduled: true},
		{Volume: volume, Scheduled: true},
	} {
		b.Time = time.Date(2026, 1, 1, 12, i, 0, 0, time.UTC)
		saved = append(saved, mustSave(t, repo, Request{Backup: b, Source: dir}))
	}
	// With fewer days than a policy allows, restic 0.17 and later also keep the oldest snapshot.
	args := strings.NewReplacer("CLUSTER", "c", "LINEAGE", "l", `\`, "", "30", "1", "12", "1").Replace(string(documented[1]))
	wantAfterRestic(t, repo, args, saved[1:])
}

func wantAfterRestic(t *testing.T, repo restic.Repository, args string, want []Result) {
	t.Helper()
	forget := exec.CommandContext(t.Context(), "restic", append([]string{"--no-cache", "-r", repo.Location}, strings.Fields(args)...)...)
	forget.Env = append(os.Environ(), "RESTIC_PASSWORD="+restictest.Password)
	if out, err := forget.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	list, err := List(t.Context(), repo)
	must(t, err)
	if !slices.EqualFunc(list, want, func(b Backup, r Result) bool { return b.ID == r.ID }) {
		t.Errorf("want %+v, and these remain: %+v", want, list)
	}
}

func TestPlainPolicyOfResticKeepsABackupOfEachVolume(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	var saved []Result
	for _, v := range []Volume{
		{Name: "data"}, {Name: "data"}, {Name: "사진 1"}, {Name: "data", Type: TypeCephFS}, {Name: "data", Cluster: "c"},
		{Name: "data", Lineage: "l"},
	} {
		saved = append(saved, mustSave(t, repo, Request{Backup: Backup{Volume: v}, Source: dir}))
	}
	wantAfterRestic(t, repo, "forget --keep-daily 1", saved[1:])
}

func TestBackupWithTheSharedHostNameIsListedAndServesAsParent(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	earlier := repo
	earlier.Runner = runner(func(_ string, cmd *command.Cmd) {
		if i := slices.IndexFunc(cmd.Args, func(arg string) bool { return strings.HasPrefix(arg, "--host=") }); i >= 0 {
			cmd.Args[i] = "--host=holdfast"
		}
	})
	first := mustSave(t, earlier, after(t, dir, ""))
	second := mustSave(t, repo, after(t, dir, "+"))
	if second.Unchanged != 1 || second.ReadAll != "" {
		t.Errorf("%+v", second)
	}
	wantAfterRestic(t, repo, "forget --keep-daily 1", []Result{first, second})
}
