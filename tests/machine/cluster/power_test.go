package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

func (m *machine) cutPower() {
	m.lab.t.Helper()
	m.off()
	m.on()
	m.up()
}

// storingCommand is a script that stores something, and one that fails unless that is still there. $0 is a directory on the system disk.
type storingCommand struct{ store, check string }

func storingCommands() []storingCommand {
	return []storingCommand{
		{`holdfast volume create data --size 320MiB --parameter encrypted=true && holdfast volume mount data "$0/data"`, `mountpoint "$0/data"`},
		{`printf second | holdfast volume change-passphrase`, `grep -qx second "$0/hf/keys/encryption.passphrase" && mountpoint "$0/data"`},
		{`holdfast backup target add usb "$0/usb"`, `holdfast backup run data && find "$0/hf/backup-work" -path '*/index/*' -type f | grep .`},
		{`holdfast volume protect data --backups daily=3 --before 'echo dump'`, `holdfast volume protect data 2>&1 | grep 'echo dump'`},
		{`holdfast keys export "$0/keys"`, `grep settings_key "$0/keys" && holdfast keys confirm --dry-run | grep 'key export'`},
		{`holdfast keys confirm`, `holdfast keys confirm --dry-run > "$0/out" && ! grep 'key export' "$0/out"`},
		{`echo http://127.0.0.1:1 | holdfast notify add hook --type json`, `holdfast notify list | grep 127.0.0.1:1`},
		{`holdfast client export laptop --file "$0/laptop"`, `grep laptop "$0/laptop" && holdfast client list | grep laptop`},
		{`echo a-long-password | holdfast share user add ann`, `holdfast share user list -o json | grep '"has_password": true'`},
		{`holdfast up --listen 127.0.0.1:9286`, `curl -sf --noproxy '*' http://127.0.0.1:9286/metrics -o /dev/null`},
		{`holdfast up --memory 3GiB`, `grep 3GiB "$0/hf/memory-limit"`},
		{`holdfast ui --listen 127.0.0.1:8470`, `until curl -s --noproxy '*' http://127.0.0.1:8470/ -o /dev/null; do sleep 1; done`},
		{`holdfast volume umount data`, `! test -e "$0/data" || ! mountpoint "$0/data"`},
		{`holdfast keys rotate --yes`, `holdfast volume mount data "$0/data" && holdfast volume umount data && ! test -e "$0/data"`},
		{`holdfast invite --yes`, `holdfast invite --list -o json | grep expires`},
	}
}

func TestEverySettingSurvivesAPowerCutRightAfterItsCommand(t *testing.T) {
	l := longLab(t, 1)
	l.addSystemDisks()
	m := l.m(1)
	m.up("--osds", "1", "--osd-size", "2GiB")
	m.must("sh", "-c", `echo text > "$0/unsynced"`, m.home)
	m.cutPower()
	if content, _ := os.ReadFile(filepath.Join(m.home, "unsynced")); len(content) > 0 {
		t.Fatal("the power cut has lost nothing, so the test proves nothing")
	}
	for _, c := range storingCommands() {
		m.must("sh", "-c", c.store, m.home)
		m.cutPower()
		if stdout, stderr, err := m.run("timeout", "100", "sh", "-c", c.check, m.home); err != nil {
			t.Errorf("after %s and a power cut: %v\n%s%s", c.store, err, stdout, stderr)
		}
	}
}
