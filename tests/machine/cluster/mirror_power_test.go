package cluster

import (
	"testing"
	"time"
)

// TestMirrorHandOverLosesTheStandby cuts the standby's power while it receives the last changes of the first of two volumes.
func TestMirrorHandOverLosesTheStandby(t *testing.T) {
	l := newLab(t, 2)
	office, home, volumes := l.m(1), l.m(2), []string{"books", "letters"}
	office.up("--osds", "1")
	home.up("--osds", "1")
	office.linkTo(home)
	for _, volume := range volumes {
		office.holdfast("volume", "create", volume, "--size", "64MiB")
		office.holdfast("volume", "protect", volume, "--mirror", "home")
		office.holdfast("volume", "mount", volume, "/mnt/"+volume)
		office.holdfast("mirror", "run", volume)
	}
	office.holdfast("mirror", "release", "--all", "--yes")
	office.must("sh", "-ec", `holdfast volume mount books /mnt/late; head -c 24M /dev/urandom > /mnt/late/data; holdfast volume umount books`)
	office.holdfast("mirror", "set", "home", "--bandwidth-limit", "1MiB/s")
	home.start("", "holdfast", "mirror", "promote", "--all", "--yes")
	office.awaitMirrorStatus(`"handing_over": true`)
	office.awaitMirrorStatus(`"percent"`)
	home.off()

	start := time.Now()
	office.holdfast("mirror", "promote", "--all", "--yes")
	took := time.Since(start).Round(time.Second)
	t.Logf("the volumes were back after %s", took)
	if took > time.Minute { // the link notices the loss only after more than that
		t.Error("the command has waited for the lost cluster")
	}
	want := office.must("sh", "-c", "mountpoint -q /mnt/letters && sha256sum /mnt/books/data")

	home.on()
	home.up()
	office.holdfast("mirror", "set", "home", "--bandwidth-limit", "none")
	office.awaitShell("holdfast mirror run letters")
	start = time.Now()
	office.holdfast("mirror", "release", "--all", "--yes")
	home.holdfast("mirror", "promote", "--all", "--yes")
	t.Logf("the repeated move took %s", time.Since(start).Round(time.Second))
	if got := home.must("sh", "-c", "mountpoint -q /mnt/letters && sha256sum /mnt/books/data"); got != want {
		t.Errorf("the standby has %s, want %s", got, want)
	}
}
