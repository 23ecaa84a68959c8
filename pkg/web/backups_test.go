package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func protectedCluster(t testing.TB) model.Overview {
	o := fineCluster(t)
	last, first := time.Date(2027, 1, 5, 3, 0, 0, 0, time.UTC), o.Storage.Volumes[0]
	kind := map[bool]string{true: "cephfs", false: "rbd"}[first.Shared]
	o.Protected = []statusapi.Protected{
		{Volume: first.Name, Type: kind, Target: "usb", LastBackup: last, Error: "check that its disk is mounted"},
		{Volume: "photos", Type: "cephfs", Target: "usb", Backups: "daily=30", LastBackup: last, LastTest: last.Add(time.Minute)},
		{Volume: hostileName, Type: "rbd", Target: "usb", Late: true},
	}
	o.BackupTargets = []model.BackupTarget{{Name: "usb", Location: "/mnt/usb/holdfast", Free: new(storage.TiB)}}
	o.MirrorPeers = []statusapi.MirrorPeer{{Name: "attic", Link: "connected"}}
	o.Mirrors = []statusapi.Mirror{
		{Volume: "ledger", Type: "rbd", Peer: "attic", Role: statusapi.MirrorPrimary, Complete: last},
		{Volume: "scans", Type: "cephfs", Peer: "attic", Role: statusapi.MirrorCopy, Complete: last, Snapshot: "s1", Late: true},
	}
	o.Jobs = []model.Job{
		{
			ID: "j1", Verb: model.BackUp, Args: []string{"photos",
				"usb"}, Title: "backup of volume photos to usb", User: "admin", Started: last,
			Progress: "photos: 212 GiB of 780 GiB",
		},
		{
			ID: "j2", Verb: model.RestoreFiles, Args: []string{"/2026", "photos",
				"1"}, Title: "restore of /2026 into volume photos", User: "ann",
			Started: last, Finished: last, Interrupted: true, Error: "it was interrupted",
		},
		{Title: "restore of /" + hostileName, User: "admin", Started: last, Finished: last, Error: "the volume is full"},
	}
	o.Accounts = []model.Account{{Name: "ann", Role: Admin, Stamp: "a1"},
		{Name: "bob", Role: Viewer, Stamp: "b1", TOTP: true, RecoveryCodes: 9}}
	o.Storage.Shares = []model.Share{{Host: "192.168.1.50", Endpoint: shareapi.Endpoint{
		Name: "photos", Volume: "photos", Protocol: share.SMB, SMB: &share.SMBAccess{Write: []string{"ann"}},
		Rights: []share.Right{{User: "ann", Write: true, From: []string{"ann", "@family"}}},
		Status: share.Status{State: share.Available, Clients: []string{"ann@192.168.1.7"}},
	}}}
	return o
}

// crowdedCluster is a machine with 10,000 volumes, whose names and IDs are long.
func crowdedCluster(t testing.TB) model.Overview {
	o := protectedCluster(t)
	for i := range 10_000 {
		id, name, shared := fmt.Sprintf("%0128d", i), fmt.Sprint(strings.Repeat("사", 30), i), o.Storage.Shares[0]
		o.Storage.Volumes = append(o.Storage.Volumes, model.Volume{ID: id, Name: name, Shared: true, Mounts: []string{"/mnt/" + name}})
		o.Storage.Snapshots = append(o.Storage.Snapshots, model.Snapshot{ID: id, Name: name, Volume: "postgres"})
		shared.Name, shared.Volume = name, name
		if i%2 == 0 {
			o.Storage.Shares = append(o.Storage.Shares, shared)
			o.Protected = append(o.Protected, statusapi.Protected{Volume: name, Type: "cephfs", Target: "usb", LastBackup: time.Now()})
		}
	}
	return o
}

func TestOnlyScheduledBackupsAreGreen(t *testing.T) {
	o := protectedCluster(t)
	o.Protected[0].Error, o.Protected[0].Backups = "", "none"
	s := newSite(t, example{Overview: o})
	cookie := s.logIn(Viewer)
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusOK,
		"1 volume has no backup", ">vm-images<", "1 volume has a backup, but no schedule", "1 volume is backed up on schedule")
	wantResponse(t, s.request("volume?id=v1", nil, "Cookie", cookie), http.StatusOK, "Not scheduled", `!class="badge fine"`)
}

func TestThePagesShowBackups(t *testing.T) {
	e := example{name: "protected", Overview: protectedCluster(t)}
	s := newSite(t, e)
	cookie := s.logIn(Admin)
	wantResponse(t, s.request("backups", nil, "Cookie", cookie), http.StatusOK, "Backed up", "Overdue", "2027-01-05 03:01")
	wantResponse(t, s.request(e.urls()["volume"], nil, "Cookie", cookie), http.StatusOK, "Failed", "its disk is mounted", "2027-01-05 03:00")
}

func TestAVolumesPageShowsTheAgeOfItsStandbyCopy(t *testing.T) {
	complete := time.Date(2027, 1, 4, 22, 15, 0, 0, time.UTC)
	for _, c := range []struct {
		mirror statusapi.Mirror
		want   []string
	}{
		{statusapi.Mirror{Type: "cephfs", Role: statusapi.MirrorPrimary, Complete: complete},
			[]string{"Mirrored to office.", "2027-01-04 22:15"}},
		{statusapi.Mirror{Type: "cephfs", Role: statusapi.MirrorCopy, Complete: complete}, []string{"a volume at office.", "2027-01-04 22:15"}},
		{statusapi.Mirror{Type: "cephfs", Role: statusapi.MirrorCopy}, []string{"No copy is complete yet.", "!Newest complete copy"}},
		{statusapi.Mirror{Type: "rbd", Role: statusapi.MirrorPrimary, Complete: complete}, []string{"!Mirrored to"}},
	} {
		o := protectedCluster(t)
		c.mirror.Volume, c.mirror.Peer = "photos", "office"
		o.Mirrors = []statusapi.Mirror{c.mirror}
		s := newSite(t, example{Overview: o})
		wantResponse(t, s.request("volume?id=v2", nil, "Cookie", s.logIn(Viewer)), http.StatusOK, c.want...)
	}
}

func TestDoubtfulBackupsNeedAttention(t *testing.T) {
	for reason, change := range map[string]func(*model.Overview){
		"links are missing": func(o *model.Overview) { o.Protected[1].Warning = "links are missing" },
		"system disk":       func(o *model.Overview) { o.BackupTargets[0].Local = true },
		"No backup": func(o *model.Overview) {
			o.Protected[2] = statusapi.Protected{Volume: "photos", Type: "cephfs", Target: "cloud", Backups: "daily=7"}
			o.Protected[1].Backups = "none"
		},
	} {
		o := protectedCluster(t)
		change(&o)
		s := newSite(t, example{Overview: o})
		cookie := s.logIn(Admin)
		wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusOK, "1 volume need attention", "!on schedule")
		wantResponse(t, s.request("volume?id=v2", nil, "Cookie", cookie), http.StatusOK, reason, "!Backed up")
	}
}

func TestNoScheduleIsProposedThatCouldExpireBackups(t *testing.T) {
	o := protectedCluster(t)
	o.Storage.Snapshots = nil
	for i, want := range [][]string{{"an earlier schedule", `!value="30"`, "!required checked"},
		{"!an earlier schedule", `value="standard"`}} {
		o.Protected = o.Protected[i:]
		s := newSite(t, example{Overview: o})
		wantResponse(t, s.request("volume?id=v1", nil, "Cookie", s.logIn(Admin)), http.StatusOK, want...)
	}
	o.BackupTargets[0].HadBackups = true // the removal of a target has deleted the volume's history
	s := newSite(t, example{Overview: o})
	wantResponse(t, s.request("volume?id=v1", nil, "Cookie", s.logIn(Admin)), http.StatusOK, "an earlier schedule", `!value="30"`)
}
