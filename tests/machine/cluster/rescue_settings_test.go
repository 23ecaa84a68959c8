package cluster

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// TestSettingsSurviveTheSystemDisk follows docs/guides/rescue.md.
func TestSettingsSurviveTheSystemDisk(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m, keys, password := l.m(1), filepath.Join(l.dir, "keys"), rand.Text()
	disk := m.disk("2GiB")
	m.up("--disk", disk, "--ceph-addr", m.address)
	m.invite("--ttl", "1s")
	m.must("sh", "-c", "echo letter > "+m.mount("data", "rbd")+"/file")
	m.addTarget("usb", filepath.Join(l.dir, "Büro"))
	m.holdfast("volume", "protect", "data", "--before", "true")
	m.holdfast("backup", "run", "data")
	m.awaitCheck(codes.KeysNotExported, true)
	m.holdfast("keys", "export", keys)
	m.awaitCheck(codes.KeysNotExported, false)
	m.prints("key export, the password of backup target usb", "keys", "confirm", "--dry-run")
	m.awaitCheck(codes.SecretsNotSaved, true)
	m.holdfast("keys", "confirm")
	m.awaitCheck(codes.SecretsNotSaved, false)
	m.must("sh", "-c", "echo "+password+" | holdfast share user add ann && echo https://10.77.0.1:1/a | holdfast notify add phone --type ntfy")
	m.holdfast("keys", "export", keys, "--overwrite") // it waits for the copy of the settings
	m.off()
	l.must(os.RemoveAll(m.dir))
	m.on()

	var report supervisorapi.Rescue
	l.must(json.Unmarshal([]byte(m.confirmed("rescue", "--disk", disk, "--keys", keys)), &report))
	if kept, lost := strings.Join(report.Kept, "\n"), strings.Join(report.Lost, "\n"); !strings.Contains(kept, "backup targets") ||
		strings.Contains(lost, "backup targets") || !strings.Contains(lost, "--before") {
		t.Errorf("kept:\n%s\nlost:\n%s", kept, lost)
	}
	m.prints("phone", "notify", "list")
	m.prints(`"has_password": true`, "share", "user", "list", "-o", "json")
	if mode := m.ceph("tell", "osd.0", "config", "get", "ms_service_mode"); !strings.Contains(mode, `"secure"`) {
		t.Errorf("the network is no longer encrypted: %s", mode)
	}
	m.prints("file", "backup", "files", "data")
	m.awaitCheck(codes.BackupCommandsLost, true)
	m.prints("commands lost", "volume", "protect", "data")
	m.holdfast("volume", "protect", "data", "--before", "", "--after", "")
	m.holdfast("backup", "run", "data")
	for _, code := range []codes.Code{codes.BackupCommandsLost, codes.KeysNotExported, codes.SecretsNotSaved} {
		m.awaitCheck(code, false)
	}
	m.holdfast("volume", "snapshot", "create", "data", "monday")
	m.holdfast("volume", "snapshot", "restore", "monday", "--path", "file", "--into", "/run/found")
	m.refused("overwrites nothing", "volume", "snapshot", "restore", "monday", "--path", "file", "--into", "/run/found")
	m.must("grep", "letter", "/run/found/file")
	m.refused("not an address of this machine", "up", "--listen", "10.77.0.99:9286")
	m.holdfast("up", "--listen", "127.0.0.1:9286")
	m.must("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:9286/metrics")
	m.invite()
	m.await("the network is still encrypted", func(s statusapi.Status) bool { return s.Machines.Encrypted })
	m.must("grep", "letter", m.mount("data", "")+"/file")
}
