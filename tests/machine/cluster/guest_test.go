package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
)

// guest is a client with a kernel of its own, which has the file systems nfs and cifs. It runs the scripts that a machine sends to it.
type guest struct {
	*kernel.Guest
	via     *machine
	program string // a copy of the test binary
}

const guestAddress = "10.77.0.100"

// bootGuest connects a guest to the lab's switch. The machine must keep running.
func (m *machine) bootGuest(modules ...string) *guest {
	l := m.lab
	l.t.Helper()
	if missing := kernel.Missing(); missing != "" {
		tier.Missing(l.t, "needs "+missing)
	}
	dir := filepath.Join(l.dir, "guest")
	g := &guest{via: m, program: filepath.Join(dir, "test")}
	build := exec.Command("go", "build", "-o", filepath.Join(dir, "init"), "../../kernel/guest")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	l.must(errors.Join(build.Run(), exec.Command("cp", l.self, g.program).Run()))
	l.ip(l.network, "tuntap add tap0 mode tap", "link set tap0 up master bridge")
	var err error
	g.Guest, err = (&kernel.Machine{
		Init: filepath.Join(dir, "init"), Memory: 512, Dir: dir, Address: guestAddress + "/24",
		Modules: append(modules, "nfsv4", "cifs", "nls_utf8"),
		Network: &kernel.Network{Path: "/proc/" + l.network.pid() + "/ns/net"},
	}).Boot(l.t.Context(), "client", []string{"socat", "-t", "3600", "TCP-LISTEN:1000,fork", "EXEC:sh"}, nil)
	l.must(err)
	l.t.Cleanup(func() {
		g.Stop()
		if l.t.Failed() {
			l.t.Logf("the guest:\n%s%s", g.Output(), g.Console())
		}
	})
	l.eventually(settleLimit, "the guest responds", func() (bool, string) { out, ok := g.try("true"); return ok, out })
	return g
}

func (g *guest) start(script string, observer io.Writer) *job {
	return g.via.startWith(script+"\n", observer, []string{"socat", "-t", "3600", "-", "TCP:" + guestAddress + ":1000"})
}

// try runs a script until a command fails.
func (g *guest) try(script string) (output string, ok bool) {
	stdout, stderr, _ := g.start("(set -e\n"+script+"\necho passed) 2>&1; true", io.Discard).wait() // socat drops the output of a failure
	return strings.CutSuffix(stdout+stderr, "passed\n")
}

func (g *guest) must(script string) string {
	g.via.lab.t.Helper()
	out, ok := g.try(script)
	if !ok {
		g.via.lab.t.Fatalf("the guest: %s\n%s", script, out)
	}
	return out
}

// await repeats a script until it succeeds.
func (g *guest) await(script string) {
	g.via.lab.t.Helper()
	g.via.lab.eventually(settleLimit, "the guest: "+script, func() (bool, string) { out, ok := g.try(script); return ok, out })
}

// fails runs a script that must fail with an errno.
func (g *guest) fails(script string, want unix.Errno) {
	g.via.lab.t.Helper()
	if out, ok := g.try(script); ok || !strings.Contains(strings.ToLower(out), want.Error()) {
		g.via.lab.t.Errorf("the guest: %s did not fail with %q: %s", script, want, out)
	}
}

// mountAsPrinted runs the command for Linux in the output of `holdfast share add`.
func (g *guest) mountAsPrinted(output string) {
	g.via.lab.t.Helper()
	_, line, _ := strings.Cut(output, " sudo ")
	g.must(strings.Replace(strings.TrimSpace(line), "username=", "pass="+sharePassword+",username=", 1) + " || { dmesg | tail; false; }")
}

// write is like machine.write. The writer's errors go to the guest's output.
func (g *guest) write(dir string) *writer {
	g.via.lab.t.Helper()
	g.via.writers++
	w := &writer{lab: g.via.lab, file: fmt.Sprintf("guest-%d.records", g.via.writers), boot: g.via.running(), last: time.Now()}
	w.job = g.start(fmt.Sprintf("%s=writer exec flock %s/%s.lock %s %[2]s/%[3]s", roleVariable, dir, w.file, g.program), w)
	w.awaitProgress(settleLimit)
	w.resetPause()
	return w
}
