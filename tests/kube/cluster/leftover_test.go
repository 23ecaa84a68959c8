package cluster

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestNamespacesThatAreLeft checks that a namespace without processes is removed, whether it is still mounted or only its name survived a
// reboot, and that a namespace with a process is kept.
func TestNamespacesThatAreLeft(t *testing.T) {
	tier.NeedRoot(t)
	c := &Cluster{Config: Config{Log: slog.New(slog.DiscardHandler), Runner: command.System{}}}
	if err := c.clearNamespaces(t.Context()); err != nil {
		tier.Missing(t, "a test cluster is up: "+err.Error())
	}
	namespace := allNodes[0].namespace
	ip := func(args string) {
		t.Helper()
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "delete", namespace).Run() })
	ip("netns add " + namespace)
	ip("-n " + namespace + " link set lo up")
	ip("-n " + namespace + " address add " + allNodes[0].address + "/24 dev lo")

	resident := exec.Command("nsenter", "--net=/run/netns/"+namespace, "--", "cat")
	hold, err := resident.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	echo, err := resident.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := resident.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := hold.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := echo.Read(make([]byte, 1)); err != nil { // the process is now inside the namespace
		t.Fatal(err)
	}
	err = c.clearNamespaces(context.Background())
	if err == nil || !strings.Contains(err.Error(), "process "+strconv.Itoa(resident.Process.Pid)) {
		t.Fatalf("with a process inside: %v", err)
	}
	_ = hold.Close()
	if err := resident.Wait(); err != nil {
		t.Fatal(err)
	}

	for _, state := range []string{"mounted", "a name alone"} {
		if state == "a name alone" {
			if err := os.WriteFile("/run/netns/"+namespace, nil, 0); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.clearNamespaces(context.Background()); err != nil {
			t.Fatalf("%s: %v", state, err)
		}
		if _, err := os.Lstat("/run/netns/" + namespace); err == nil {
			t.Errorf("%s: the namespace is still there", state)
		}
	}
}
