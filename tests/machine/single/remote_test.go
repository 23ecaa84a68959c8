package single

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// TestOtherMachinesReadMetricsByACertificate has an agent serve its metrics in its own network, and reads them as the manual describes.
func TestOtherMachinesReadMetricsByACertificate(t *testing.T) {
	need(t)
	dir, network := scratch.Dir(t, "r"), "hf-metrics"
	defer os.RemoveAll(dir)
	run := func(args ...string) (string, error) {
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		return string(out), err
	}
	must := func(args ...string) {
		t.Helper()
		if out, err := run(args...); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	_, _ = run("ip", "netns", "delete", network)
	must("ip", "netns", "add", network)
	defer func() { _, _ = run("ip", "netns", "delete", network) }()
	must("ip", "-n", network, "link", "set", "lo", "up")
	must("ip", "-n", network, "address", "add", "10.97.0.1/32", "dev", "lo")

	holdfast, certs := realceph.Binary(t, "holdfast"), filepath.Join(dir, "certs")
	must(holdfast, "coordinator", "init", certs, "--member", "c1=10.97.0.1:7480")
	for _, who := range []string{"agent", "viewer"} {
		must(holdfast, "coordinator", "certificate", filepath.Join(certs, who), "--ca", filepath.Join(certs, "ca"), "--role", who, "--name", "n1")
	}
	agent := exec.Command("ip", "netns", "exec", network, realceph.Binary(t, "holdfastd"), "agent", "--data-dir", dir, "--node-id", "n1",
		"--min-size", "1GiB",
		"--certs", filepath.Join(certs, "agent"), "--metrics-listen", "10.97.0.1:9284")
	log := &strings.Builder{}
	agent.Stdout, agent.Stderr = log, log
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
		if t.Failed() {
			t.Log(log)
		}
	}()
	read := func(more ...string) (string, error) {
		return run(append([]string{
			"ip", "netns", "exec", network, "curl", "--silent", "--show-error", "--fail", "--max-time", "10", "--cacert",
			filepath.Join(certs, "viewer", "ca.crt"),
			"--resolve", "agent.holdfast:9284:10.97.0.1", "https://agent.holdfast:9284/metrics",
		}, more...)...)
	}
	viewer := []string{"--cert", filepath.Join(certs, "viewer", "tls.crt"), "--key", filepath.Join(certs, "viewer", "tls.key")}
	deadline := time.Now().Add(30 * time.Second)
	for {
		out, err := read(viewer...)
		if err == nil && strings.Contains(out, `holdfast_agent_info{node="n1"`) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("a viewer cannot read: %v\n%s", err, out)
		}
		time.Sleep(100 * time.Millisecond)
	}
	if out, err := read(); err == nil {
		t.Errorf("somebody without a certificate reads:\n%s", out)
	}
}
