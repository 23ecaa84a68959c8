package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestPreflightFailsWhereSomethingStopsACluster(t *testing.T) {
	m := disktest.New(t)
	m.Write("proc/sys/kernel/osrelease", "4.19.0-27-amd64")
	m.Write("proc/50/cmdline", "/usr/bin/kubelet") // so that no package is needed
	out, err := runLine(t, "preflight -o json --root "+m.Root)
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "cannot run a cluster yet: kernel") {
		t.Errorf("got %v", err)
	}
	var findings []preflight.Finding
	if err := json.Unmarshal([]byte(out), &findings); err != nil || findings[0].Check != "kernel" || findings[0].Verdict != preflight.Blocker {
		t.Errorf("the worst is not first: %v\n%s", err, out)
	}
	m.Write("proc/sys/kernel/osrelease", "6.12.48+deb13-amd64")
	if out, err := runLine(t, "preflight --root "+m.Root); err != nil || !strings.Contains(out, "WHAT TO DO") {
		t.Errorf("got %v\n%s", err, out)
	}
}

func TestPreflightRefusesWhatItCannotLookAt(t *testing.T) {
	for args, want := range map[string]string{
		"--peer node2":        `--peer: "node2" is not the IP address of a machine`,
		"--root /nonexistent": "inspect the machine in /nonexistent",
		"now":                 "unknown command",
	} {
		if _, err := runLine(t, "preflight "+args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
