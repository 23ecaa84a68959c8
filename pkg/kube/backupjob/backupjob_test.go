package backupjob

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runIn runs a Job in a directory that stands for its container, and returns its termination message.
func runIn(t *testing.T, root string, request Request) (report Report) {
	t.Helper()
	j := &job{Request: request, root: root, log: slog.New(slog.DiscardHandler)}
	must(t, os.MkdirAll(j.path("dev"), 0o755))
	err := j.runAndReport(t.Context())
	data, readErr := os.ReadFile(j.path(ReportFile))
	must(t, readErr)
	must(t, json.Unmarshal(data, &report))
	if report.Done != (err == nil) {
		t.Fatalf("the report is %+v, but the error is %v", report, err)
	}
	return report
}

func wantFailure(t *testing.T, report Report, text string) {
	t.Helper()
	if report.Done || !strings.Contains(report.Message, text) {
		t.Errorf("want a failure with %q, got %+v", text, report)
	}
}

func TestARepositoryIsCreatedOnceAndNeverReplaced(t *testing.T) {
	root := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(root, VolumeDir, backup.DataDir), 0o755))
	must(t, os.WriteFile(filepath.Join(root, VolumeDir, backup.DataDir, "a"), []byte("a"), 0o644))
	t.Setenv("RESTIC_REPOSITORY", filepath.Join(root, RepositoryDir))
	t.Setenv("RESTIC_PASSWORD", "password")
	save := Request{Action: Backup, HasDirectory: true, RepositoryID: "earlier"}
	save.Backup = backup.Backup{Time: time.Now(), Volume: backup.Volume{Name: "data", Type: "cephfs", Bytes: 1}}
	wantFailure(t, runIn(t, root, save), "is missing")
	wantFailure(t, runIn(t, root, Request{Action: Find, HasDirectory: true}), "no restic repository")
	save.RepositoryID = ""
	saved := runIn(t, root, save)
	if !saved.Done || saved.ID == "" || saved.RepositoryID == "" {
		t.Fatalf("the first backup reports %+v", saved)
	}
	save.RepositoryID = "earlier"
	wantFailure(t, runIn(t, root, save), "not the repository of the earlier backups")
	wantFailure(t, runIn(t, root, Request{Action: Test, HasDirectory: true, Tested: map[string]string{"data": "gone"}}), "missing from")
}

// newContainer returns a container with a repository, and a volume with one file.
func newContainer(t *testing.T) (root, file string) {
	root = t.TempDir()
	file = filepath.Join(root, VolumeDir, backup.DataDir, "a")
	must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	must(t, os.WriteFile(file, []byte("a"), 0o644))
	restictest.Create(t, filepath.Join(root, RepositoryDir))
	t.Setenv("RESTIC_REPOSITORY", filepath.Join(root, RepositoryDir))
	t.Setenv("RESTIC_PASSWORD", restictest.Password)
	return root, file
}

func TestSecretFromAnEditorOpensWithThePlainPassword(t *testing.T) {
	root, _ := newContainer(t)
	save := Request{Action: Backup, HasDirectory: true}
	save.Backup = backup.Backup{Time: time.Now(), Volume: backup.Volume{Name: "data", Type: "cephfs", Bytes: 1}}
	t.Setenv("RESTIC_PASSWORD", "\ufeff"+restictest.Password+"\r\n")
	if report := runIn(t, root, save); !report.Done {
		t.Errorf("a repository that has only the plain password: %+v", report)
	}
	created := restic.Repository{
		Runner: command.Child{}, Location: filepath.Join(root, RepositoryDir, "new"), Password: storage.NewSecret(restictest.Password),
	}
	t.Setenv("RESTIC_REPOSITORY", created.Location)
	report := runIn(t, root, save)
	if id, err := created.ID(t.Context()); err != nil || id != report.RepositoryID {
		t.Errorf("the plain password does not open the repository of %+v: %v", report, err)
	}
}

func TestEachJobReportsAnUnreadableSnapshot(t *testing.T) {
	root, _ := newContainer(t)
	save := Request{Action: Backup, HasDirectory: true}
	save.Backup = backup.Backup{Time: time.Now(), Volume: backup.Volume{Name: "data", Claim: backup.Claim{Request: "1G"}}}
	intact := runIn(t, root, save)
	file := filepath.Join(root, RepositoryDir, "snapshots", runIn(t, root, save).ID)
	must(t, errors.Join(os.Remove(file), os.WriteFile(file, make([]byte, 100), 0o600)))
	run := func(request Request) Report {
		must(t, os.RemoveAll(filepath.Join(root, ScratchDir, "cache"))) // each Job starts without a cache
		request.HasDirectory = true
		report := runIn(t, root, request)
		if !report.Damaged {
			t.Errorf("%s reports %+v", request.Action, report)
		}
		return report
	}
	wantFailure(t, run(Request{Action: Find}), "spec.backup.id "+intact.ID[:8])
	wantFailure(t, run(Request{Action: Test}), "damaged")
	if found := run(Request{Action: Find, Selector: backup.Selector{ID: intact.ID}}); !found.Done || found.Claim.Request != "1G" {
		t.Errorf("the intact backup: %+v", found)
	}
	if saved := run(save); !saved.Done {
		t.Errorf("a new backup: %+v", saved)
	}
}

func TestBackupsAreKeptOnRequestAndAnEmptyOneIsReported(t *testing.T) {
	root, file := newContainer(t)
	volume := backup.Volume{Name: "data", Type: "cephfs", Bytes: 1, Backups: retention.Rule{Daily: 1}}
	var saved []Report
	for day := range 3 {
		if day == 2 {
			must(t, os.Remove(file))
		}
		b := backup.Backup{Time: time.Now().AddDate(0, 0, day-3), Scheduled: true, Volume: volume}
		saved = append(saved, runIn(t, root, Request{Action: Backup, HasDirectory: true, Keep: volume.Backups, KeepAll: true, Backup: b}))
		if !saved[day].Done || saved[day].Wiped != (day == 2) {
			t.Fatalf("day %d: %+v", day, saved[day])
		}
	}
	if found := runIn(t, root, Request{Action: Find, HasDirectory: true, Selector: backup.Selector{ID: saved[0].ID}}); !found.Done {
		t.Errorf("the first backup has expired: %+v", found)
	}
	for _, meant := range saved[1:] {
		wantFailure(t, runIn(t, root, Request{Action: Find, HasDirectory: true}), meant.ID[:8])
	}
	if found := runIn(t, root, Request{Action: Find, HasDirectory: true, Selector: backup.Selector{ID: saved[2].ID}}); !found.Done {
		t.Errorf("the empty backup, by its ID: %+v", found)
	}
}

func TestALocationInThePodIsRefused(t *testing.T) {
	for _, c := range []struct {
		location  string
		directory bool
		want      bool
	}{
		{"", false, false}, {"/tmp/a", true, false}, {"/repository", false, false}, {"/repository/../tmp", true, false},
		{"/repository2", true, false}, {"local:/tmp", false, false}, {"S3:host/bucket", false, false}, {"s3", false, false},
		{"/repository", true, true}, {"local:/repository/a", true, true}, {"s3:host/bucket", false, true},
	} {
		if err := (&job{Request: Request{HasDirectory: c.directory}}).checkLocation(c.location); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestARestoreDoesNotGuessBetweenNamespaces(t *testing.T) {
	now := time.Now()
	var list []backup.Backup
	for i, writer := range []string{Writer("a", "old", "p"), Writer("a", "new", "q"), Writer("b", "1", "p"), "machine"} {
		list = append(list, backup.Backup{
			ID: "id-" + writer, Time: now.Add(time.Duration(i-9) * time.Hour), Volume: backup.Volume{Cluster: writer, Name: "data"},
		})
	}
	for _, c := range []struct {
		namespace string
		selector  backup.Selector
		want      string
	}{
		{"a", backup.Selector{Name: "data"}, "id-a/q/new"},
		{"a", backup.Selector{Name: "data", At: list[0].Time}, "id-a/p/old"},
		{"a", backup.Selector{ID: "id-m"}, "id-machine"},
		{"b", backup.Selector{Name: "data", At: list[0].Time}, ""},
		{"c", backup.Selector{Name: "data"}, ""},
		{"a", backup.Selector{Name: "other"}, ""},
	} {
		if b, err := choose(list, c.selector, c.namespace, now); b.ID != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c, b.ID, err)
		}
	}
	for _, c := range []struct {
		chosen  int
		uid     string
		refused bool
	}{{1, "third", true}, {1, "old", true}, {1, "new", false}, {2, "third", false}} { // only namespace a exists in two clusters
		request := Request{Selector: backup.Selector{Name: "data"}, NamespaceUID: c.uid}
		if err := request.checkChoice(list, list[c.chosen], now); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestARestoreDoesNotGuessBetweenClustersOfMachines(t *testing.T) {
	now := time.Now()
	var list []backup.Backup
	for i, cluster := range []string{"lost", "other", "lost"} {
		list = append(list, backup.Backup{
			ID: fmt.Sprint("id", i), Time: now.Add(time.Duration(i-9) * time.Hour), Volume: backup.Volume{Cluster: cluster, Name: "data"},
		})
	}
	byName := Request{Selector: backup.Selector{Name: "data"}}
	for _, newest := range []int{1, 2} {
		err := byName.checkChoice(list[:newest+1], list[newest], now)
		if err == nil || !strings.Contains(err.Error(), list[newest].ID) || !strings.Contains(err.Error(), list[newest-1].ID) {
			t.Errorf("want a refusal that names a backup of each cluster: %v", err)
		}
	}
	if err := (Request{Selector: backup.Selector{ID: "id1"}}).checkChoice(list, list[1], now); err != nil {
		t.Errorf("a backup that was chosen by its ID: %v", err)
	}
}

func TestALongReportFitsATerminationMessage(t *testing.T) {
	data, err := Report{Message: strings.Repeat("<세", 5000)}.encode()
	must(t, err)
	if len(data) > maxReport || !json.Valid(data) {
		t.Errorf("the report has %d bytes: %s", len(data), data)
	}
}

func TestTheFirstBackupAfterATotalLossIsHeld(t *testing.T) {
	root, _ := newContainer(t)
	save := func(namespace, uid string, mayBePlaceholder bool) Report {
		b := backup.Backup{Time: time.Now(), Volume: backup.Volume{Name: "data", Cluster: Writer(namespace, uid, "daily")}}
		return runIn(t, root, Request{Action: Backup, HasDirectory: true, Backup: b, MayBePlaceholder: mayBePlaceholder})
	}
	reports := []Report{save("shop", "old", true), save("blog", "other", true)}
	wantFailure(t, save("shop", "new", true), AnnotationNewData)
	for i, report := range append(reports, save("shop", "new", false), save("shop", "new", true)) {
		if !report.Done {
			t.Errorf("backup %d: %+v", i, report)
		}
	}
}
