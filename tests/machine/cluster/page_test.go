package cluster

import (
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
)

const taxReturn = "<i>세금 #1.html"

// TestWebPageReplacesTheShell uses commands only to start the cluster, to invite machines, and to check the results.
func TestWebPageReplacesTheShell(t *testing.T) {
	l := newLab(t, 3)
	nas := l.m(1)
	nas.up("--disk", nas.disk("4GiB"), "--ceph-addr", nas.address)
	o := newOwner(nas, l.m(2))
	for i, step := range []func(){
		o.shareVolume, o.mountVolumes, o.protectVolume, o.recoverFiles, o.cutPower, o.investigate,
		o.DisableScript, o.rollBack, o.tidyUp, o.getNotified, o.maintainMachines,
	} {
		started := time.Now()
		step()
		t.Logf("step %d took %s", i+1, time.Since(started).Round(time.Second))
	}
	o.visit("events?q=olga")
	for _, event := range []string{
		"added share user ann", "shared photos over SMB", "mounted volume db", "added backup target usb", "set the schedule of volume photos",
		"finished: backup of volume photos", "finished: rollback of volume db", "deleted volume db",
		"started to download photos:/docs/" + taxReturn, "started to download the support archive",
		"removed notification target chat", "cancelled invitation", "ended the maintenance of m3",
	} {
		o.shows("olga " + event)
	}
}

func (o *owner) ann() smbClient { return o.laptop.smb(o.nas.address, "photos", "ann") }

func (o *owner) shareVolume() {
	o.Press("Shares")
	o.submit("#add-share-user", "Add user", "The user was added", "name", "ann", "password", sharePassword, "repeated", sharePassword)
	o.submit("#SMB", "Create share", "The share was created", "name", "photos", "size", "1", "user:ann", "Read and")
	o.Await(`\\10.77.0.1\photos`)
	o.ann().prints("mkdir docs; ls", "docs")
	o.ann().put("docs/letter.txt", "dear-reader")
	o.Toggle("summary", "NFS")
	o.submit("#NFS", "Save access", "The share was changed", "networks", labNetwork)
	o.Await("10.77.0.1:/photos")
	o.Await("directory_delegations")
	o.submit("#prepare", "Save the choice", "The choice was saved")

	o.visit("shares")
	o.Toggle("summary", "Add group")
	o.Toggle(`#add-share-group [name="user:ann"]`, "")
	o.submit("#add-share-group", "Add group", "The group was added", "name", "family")
	o.Toggle("summary", "Add group")
	o.submit("#add-share-group", "Add group", "already exists", "name", "family")
	o.visit("shares", "photos")
	o.Toggle("summary", "SMB")
	o.submit("#SMB", "Save access", "The share was changed", "user:ann", "Read only", "user:@family", "Read and")
	o.Await("ann\tRead and write\t@family")
	o.Toggle("summary", "SMB")
	o.submit("#SMB", "Save access", "The share was changed", "user:ann", "No")
	o.ann().put("docs/letter.txt", "dear-reader")
	o.visit("shares")
	o.Toggle("summary", "@family")
	o.submit("#remove-group-family", "Remove group", "loses its last SMB user")
	o.shows("no longer lets ann write to photos")
}

func (o *owner) mountVolumes() {
	o.visit("storage")
	o.choose("[name=type][value=rbd]")
	o.submit("#create", "Create volume", "The volume was created", "name", "db", "size", "0.5")
	for _, volume := range []string{"photos", "db"} {
		o.visit("storage", volume)
		o.submit("", "Mount below", "The volume was mounted")
		o.nas.must("sh", "-ec", `cd "$0"; mkdir -p docs; echo '<script>' > "docs/$1"; ln -s /etc docs/outside
			cp /bin/true docs/program; chmod 4755 docs/program`, "/mnt/volumes/"+volume, taxReturn)
		o.submit("", "Take snapshot", "The snapshot was taken", "name", "monday-"+volume[:1])
	}
	o.checkMountOptions()
}

func (o *owner) checkMountOptions() {
	for _, volume := range []string{"photos", "db"} {
		o.nas.lab.eventually(settleLimit, volume+" is mounted with nosuid,nodev", func() (bool, string) {
			options, _, _ := o.nas.run("findmnt", "-no", "OPTIONS", "/mnt/volumes/"+volume)
			return strings.Contains(options, "nosuid,nodev") && !strings.Contains(options, "nosymfollow"), options
		})
	}
}

// plugInDisk mounts the disk for backups, and gives the machine's empty /mnt the mount points that a real one would keep.
func (o *owner) plugInDisk() {
	o.nas.must("sh", "-ec", `mkdir -p /mnt/usb /mnt/volumes; mount "$0" /mnt/usb`, o.usb)
}

func (o *owner) protectVolume() {
	o.visit("")
	o.Await("2 volumes have no backup")
	o.usb = o.nas.disk("256MiB")
	o.nas.must("mkfs.ext4", "-q", o.usb)
	o.plugInDisk()
	o.visit("backups")
	o.Toggle("summary", "A directory")
	o.submit("#directory", "Add target", "can only use directories below", "name", "usb", "address", "/mnt/volumes/db/docs/outside/backups")
	o.submit("#directory", "Add target", "Save this password", "address", "/mnt/usb/holdfast")
	password := o.textOf("#password")
	o.visit("storage", "photos", "tab:Backups", "Back up to usb now")
	o.awaitJob()
	o.AwaitReloading("1 volume has a backup, but no schedule")
	o.nas.must("env", "RESTIC_PASSWORD="+password, "restic", "--no-cache", "-r", "/mnt/usb/holdfast", "snapshots")
	o.nas.must("test", "!", "-e", o.nas.dir+"/backup-work/cache")
	o.Press("Test now")
	o.awaitJob()
	o.shows("target usb passed")
	o.visit("storage", "photos", "tab:Schedule")
	o.Toggle("summary", "Advanced")
	o.submit("#schedule", "Save these numbers", "The schedule was saved", "backups-daily", "9", "backups-monthly", "12")
	o.nas.prints("daily=9,monthly=12", "volume", "protect", "photos")
	o.visit("")
	o.Await("1 volume is backed up on schedule")
	if found, _, _ := o.nas.run("grep", "-rlF", "-e", password, "-e", sharePassword, o.nas.dir+"/log", o.nas.dir+"/ui"); found != "" {
		o.t.Errorf("these files have a password: %s", found)
	}
}

func (o *owner) recoverFiles() {
	o.nas.must("rm", "-r", "/mnt/volumes/photos/docs", "/mnt/volumes/db/docs")
	for _, links := range [][]string{{"photos", "Browse"}, {"photos", "tab:Backups", "All backups", "Browse"}, {"db", "Browse"}} {
		o.visit("storage", links...)
		root := browser.Evaluate[string](o.Browser, "location.search")
		o.submit("", "Search", "docs/"+taxReturn, "q", "#1.HTML")
		if got := o.download("Download"); got != "<script>\n" {
			o.t.Errorf("%s: downloaded %q", links, got)
		}
		o.visit("download" + root + "&path=/docs/outside/hostname")
		if slices.Contains(links, "All backups") {
			o.shows("did not exist")
		} else {
			o.shows("is a symbolic link")
		}
		o.visit("files"+root, "docs/")
		if archive := o.download("as ZIP"); !strings.Contains(archive, "data/docs/"+taxReturn) || strings.Contains(archive, "outside/") {
			o.t.Errorf("%s: the archive has the wrong files", links)
		}
		o.submit("", "Restore a copy", "The task has started")
		folder := regexp.MustCompile(`Restored-\S+`).FindString(o.awaitJob())
		if mode := o.nas.must("stat", "-c", "%a", "/mnt/volumes/"+links[0]+"/"+folder+"/program"); strings.TrimSpace(mode) != "755" {
			o.t.Errorf("%s: the restored program has the mode %s", links, mode)
		}
		if links[0] == "photos" {
			o.ann().prints("rename "+folder+"/letter.txt letter.txt; get letter.txt -; del letter.txt", "dear-reader")
		}
	}
	o.checkMountOptions()
}

// cutPower happens while a snapshot is mounted for browsing.
func (o *owner) cutPower() {
	o.visit("storage", "db", "Browse")
	o.nas.prints("holdfast-browse-", "volume", "list")
	o.nas.off()
	o.nas.on()
	o.pid.Store(o.nas.running().pid())
	o.plugInDisk()
	o.nas.up()
	o.checkMountOptions()
	o.nas.lab.eventually(settleLimit, "the temporary volumes are removed", func() (bool, string) {
		list := o.nas.holdfast("volume", "list")
		return !strings.Contains(list, "holdfast-browse-"), list
	})
}

func (o *owner) investigate() {
	o.visit("logs")
	o.submit("", "Filter", "mounted volume db", "q", "OLGA mounted")
	if archive := o.download("support archive"); !strings.HasPrefix(archive, "\x1f\x8b") {
		o.t.Errorf("the support archive starts with %.20q", archive)
	}
	o.visit("graphs", "Last month")
	o.shows("Slowest OSD")
}

func (o *owner) rollBack() {
	o.visit("storage", "db")
	link := browser.Evaluate[string](o.Browser, "location.href")
	o.visit("storage", "db", "Roll back")
	o.shows("is mounted at")
	o.visit("storage", "db", "Unmount", "Roll back")
	o.submit("", "Roll back", "The task has started", "confirmation", "db")
	o.awaitJob()
	o.Open(link)
	o.shows("monday-d")
	for name, links := range map[string][]string{
		"from-backup": {"photos", "tab:Backups", "All backups", "Browse"}, "from-snapshot": {"photos", "Browse"},
	} {
		o.visit("storage", links...)
		o.submit("", "Restore as a new volume", "The task has started", "name", name)
		o.awaitJob()
	}
	for _, volume := range []string{"db", "from-backup", "from-snapshot"} {
		o.visit("storage", volume, "Mount below")
		o.nas.must("test", "-s", "/mnt/volumes/"+volume+"/docs/"+taxReturn)
		o.submit("", "Unmount", "The volume was unmounted")
	}
	o.nas.mount("from-backup", "")
	o.visit("storage", "from-backup", "Share over")
	o.Toggle("summary", "NFS")
	o.submit("#NFS", "Create share", "cannot allow NFS clients to write", "networks", labNetwork)
}

// shortenSchedule checks that a rule which keeps less is saved only after a confirmation.
func (o *owner) shortenSchedule() {
	o.visit("storage", "photos", "tab:Schedule")
	o.submit("#schedule", "Save these numbers", "The schedule was saved", "snapshots-daily", "7")
	o.nas.awaitShell("holdfast volume snapshot list photos | grep -q photos-auto-.*ready")
	o.visit("storage", "photos", "tab:Schedule")
	o.submit("#schedule", "Save these numbers", "deletes 1 snapshot that the present one would keep", "snapshots-daily", "2")
	o.nas.prints("daily=7 ", "volume", "protect", "photos")
	o.submit("#question", "Confirm", "The schedule was saved")
	o.nas.prints("daily=2 ", "volume", "protect", "photos")
}

func (o *owner) tidyUp() {
	o.visit("storage", "db", "tab:Manage", "Delete volume")
	o.shows("All data in this volume is lost")
	o.submit("", "Delete volume", "nothing was destroyed", "confirmation", "photos")
	o.submit("", "Delete volume", "The volume was deleted", "confirmation", "db")
	o.nas.refused("there is no volume", "volume", "show", "db")
	o.visit("storage", "photos", "Browse")
	o.visit("confirm" + browser.Evaluate[string](o.Browser, "location.search") + "&verb=delete-snapshot")
	o.submit("", "Delete snapshot", "The snapshot was deleted", "confirmation", "monday-p")
	o.shortenSchedule()
	o.visit("storage", "photos", "tab:Schedule")
	o.submit("#schedule", "Save these numbers", "The schedule was saved", "snapshots-daily", "0", "backups-daily", "0", "backups-monthly",
		"0")
	o.visit("backups", "Show backups", "Delete")
	id := o.textOf("#confirmation")
	o.submit("", "Delete backup", "The task has started", "confirmation", id)
	o.awaitJob()
	if strings.Contains(o.nas.holdfast("backup", "list"), id) {
		o.t.Errorf("backup %s still exists", id)
	}
	o.Press("Remove")
	o.submit("", "Remove target", "The target was removed", "confirmation", "usb")
	o.visit("shares")
	o.Press("Change password")
	o.submit("#user", "Change password", "was changed", "password", "another-one", "repeated", "another-one")
	o.ann().prints("ls", "NT_STATUS_LOGON_FAILURE")
	o.visit("shares", "photos", "Stop sharing")
	o.shows("No volume is shared")
	o.PressIn("#users a", "Remove")
	o.submit("#user", "Remove user", "The user was removed")
}

func (o *owner) getNotified() {
	listener, err := inNetwork(o.nas.running().pid(), func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	o.nas.lab.must(err)
	defer listener.Close()
	var received atomic.Bool
	go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Store(true) }))
	o.visit("settings")
	o.Toggle("summary", "By webhook")
	o.submit("#webhook", "Add target", "The target was added", "name", "chat", "address", "http://"+listener.Addr().String()+"/topic")
	o.submit("", "Send a test", "accepted the test message")
	if !received.Load() {
		o.t.Error("the webhook was not called")
	}
	o.submit("", "Remove", "gets nothing more")
	o.submit("#question", "Confirm", "No one is notified")
	o.Toggle("summary", "By mail")
	o.submit("#mail", "Add target", "me@example.org",
		"name", "me", "address", "127.0.0.1:25", "from", "nas@example.org", "to", "me@example.org")
	o.submit("", "Send a test", "connection refused")
	o.submit("", "Remove", "gets nothing more")
	o.submit("#question", "Confirm", "No one is notified")
}

func (o *owner) maintainMachines() {
	o.visit("cluster")
	o.shows(" invite")
	o.nas.invite()
	o.visit("cluster", "Cancel invitation")
	o.nas.prints("no invitation is open", "invite", "--list")
	for _, m := range o.nas.lab.all()[1:] {
		m.join(o.nas.invite(), "--disk", m.disk("4GiB"))
	}
	o.nas.raise()
	o.nas.awaitSettled(3, 3, 1)
	o.useAccountOn(o.nas.lab.m(2))
	o.visit("cluster")
	o.Toggle("[name=stop]", "")
	o.submit("", "Start maintenance", "The task has started", "node", "m3", "name", "new fan")
	o.awaitJob()
	if o.nas.status().Machines.Find("m3").State != statusapi.MachineMaintenance {
		o.t.Error("m3 is not in maintenance")
	}
	o.visit("cluster", "End maintenance")
	o.nas.await("m3 is back", func(s statusapi.Status) bool { return s.Machines.Find("m3").State == statusapi.MachineUp })
}

// useAccountOn adds an account on this machine's page, and uses it on another machine's.
func (o *owner) useAccountOn(other *machine) {
	o.visit("settings", "Accounts")
	o.submit("#add", "Add account", "too easy to guess", "name", "hall", "password", "123456789012", "repeated", "123456789012")
	o.submit("#add", "Add account", "The account was added", "password", accountPassword, "repeated", accountPassword)
	other.holdfast("ui", "--listen", pageAddress)
	hall := newVisitor(other, nil)
	hall.visit("")
	hall.AwaitReloading("Lost your password?")
	hall.submit("#password", "Log in", "Space in Ceph", "name", "hall", "password", accountPassword)
	o.nas.holdfast("ui", "account", "remove", "hall")
	hall.Await("Or paste the link here")
	o.visit("events")
	o.shows("root deleted account hall")
}
