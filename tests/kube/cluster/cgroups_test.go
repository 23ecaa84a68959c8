package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

func TestTheProcessesThatANodeLeavesAreKilled(t *testing.T) {
	cgroup, attacher := t.TempDir(), exec.Command("sleep", "20")
	if err := errors.Join(os.Mkdir(cgroup+"/pod", 0o755), attacher.Start()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(cgroup+"/pod/cgroup.procs", fmt.Appendln(nil, attacher.Process.Pid), 0o644); err != nil {
		t.Error(err)
	}
	killTree(cgroup)
	if attacher.Wait() == nil {
		t.Error("the process has survived")
	}
}
