// Package services runs `holdfastd csi`, and optionally `holdfastd attach`, for a test and provides clients for their sockets. A test can
// kill and restart the CSI services.
package services

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// Options select the services to start. The zero value starts all services of both drivers.
type Options struct {
	Services, Drivers string   // values of the flags with these names; "" is the default
	Flags             []string // additional flags
	Env               []string // added to the test's environment
	Wrap              []string // wrapper command to run the services under
	Attach            bool     // also start an attach daemon
	Quiet             bool     // do not print the log when the test fails
}

// Services is a `holdfastd csi` process that belongs to one test.
type Services struct {
	Dir string

	t       testing.TB
	quiet   bool
	closed  bool
	drivers []string
	config  []string
	attach  *exec.Cmd
	csi     *exec.Cmd
	log     *os.File
	conns   map[string]*grpc.ClientConn
}

// Start runs the services on cluster until the test ends.
func Start(t testing.TB, cluster realceph.Cluster, o Options) *Services {
	t.Helper()
	dir := scratch.Dir(t, "s")
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	s := &Services{t: t, Dir: dir, log: log, quiet: o.Quiet, drivers: []string{"rbd", "cephfs"}, conns: map[string]*grpc.ClientConn{}}
	t.Cleanup(s.Close)
	s.config = []string{
		"csi", "--config", cluster.Config, "--credentials-dir", filepath.Join(cluster.Dir, "csi", "credentials"),
		"--rbd-endpoint", "unix://" + s.Socket("rbd"), "--cephfs-endpoint", "unix://" + s.Socket("cephfs"),
		"--state-dir", filepath.Join(dir, "state"), "--attach-socket", filepath.Join(dir, "attach.sock"),
		"--node-id", filepath.Base(dir), // each instance has its own state, so it is a separate node
	}
	s.config = append(s.config, o.Flags...)
	if o.Services != "" {
		s.config = append(s.config, "--services", o.Services)
	}
	if o.Drivers != "" {
		s.config, s.drivers = append(s.config, "--drivers", o.Drivers), []string{o.Drivers}
	}
	if o.Attach {
		s.attach = s.start(nil, nil, "attach", "--socket", filepath.Join(dir, "attach.sock"), "--state-dir", filepath.Join(dir, "attach"))
		s.wait(filepath.Join(dir, "attach.sock"))
	}
	for _, driver := range s.drivers {
		conn, err := grpc.NewClient("unix://"+s.Socket(driver), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry())
		if err != nil {
			t.Fatal(err)
		}
		s.conns[driver] = conn
	}
	s.run(o.Wrap, o.Env)
	return s
}

// Close stops the processes. It also runs automatically when the test finishes.
func (s *Services) Close() {
	if s.closed {
		return
	}
	s.closed = true
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	for _, cmd := range []*exec.Cmd{s.csi, s.attach} {
		if cmd != nil {
			_ = cmd.Process.Signal(os.Interrupt)
			_ = cmd.Wait()
		}
	}
	if text, _ := os.ReadFile(s.log.Name()); s.t.Failed() && !s.quiet {
		s.t.Logf("holdfastd:\n%s", tail(text, 20_000))
	}
	_ = s.log.Close()
	_ = os.RemoveAll(s.Dir)
}

// crash matches the message that a C++ or Go program prints when it crashes.
var crash = regexp.MustCompile(`(?m)FAILED ceph_assert|^terminate called|^SIG[A-Z]+: |^panic: |^fatal error: `)

// tail returns the last n bytes of a log, preceded by the last crash message if that occurred earlier.
func tail(text []byte, n int) []byte {
	end := text[max(0, len(text)-n):]
	all := crash.FindAllIndex(text, -1)
	if len(all) == 0 || all[len(all)-1][0] >= len(text)-n {
		return end
	}
	from := max(0, all[len(all)-1][0]-n/4)
	return slices.Concat(text[from:min(len(text), from+n)], []byte("\n...\n"), end)
}

// Socket returns the socket path of a driver ("rbd", "cephfs").
func (s *Services) Socket(driver string) string { return filepath.Join(s.Dir, driver+".sock") }

// Controller returns a client of a driver's controller.
func (s *Services) Controller(driver string) csi.ControllerClient {
	return csi.NewControllerClient(s.conns[driver])
}

// Node returns a client of a driver's node service.
func (s *Services) Node(driver string) csi.NodeClient { return csi.NewNodeClient(s.conns[driver]) }

// Process returns the most recently started CSI process, even if it was killed.
func (s *Services) Process() *os.Process { return s.csi.Process }

// Dead reports whether the process has exited.
func (s *Services) Dead() bool { return s.state() == "Z" || s.state() == "" }

// Stopped reports whether a signal has suspended the process.
func (s *Services) Stopped() bool { return s.state() == "T" }

// state returns the kernel's state letter for the process, or "" if the process no longer exists.
func (s *Services) state() string {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.csi.Process.Pid))
	_, state, found := strings.Cut(string(status), "\nState:\t")
	if err != nil || !found {
		return ""
	}
	return state[:1]
}

func (s *Services) run(wrap, env []string) {
	s.t.Helper()
	s.csi = s.start(wrap, env, s.config...)
	for _, driver := range s.drivers {
		s.wait(s.Socket(driver))
	}
}

func (s *Services) start(wrap, env []string, args ...string) *exec.Cmd {
	s.t.Helper()
	argv := append(append(append([]string{}, wrap...), realceph.Binary(s.t, "holdfastd")), args...)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = s.log, s.log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	return cmd
}

// Kill stops the CSI services with SIGKILL.
func (s *Services) Kill() {
	_ = s.csi.Process.Kill()
	_ = s.csi.Wait()
}

// Restart kills the CSI services and starts them again, without Options.Wrap and Options.Env.
func (s *Services) Restart() {
	s.t.Helper()
	s.Kill()
	s.run(nil, nil)
}

// wait blocks until the socket accepts connections.
func (s *Services) wait(socket string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
		if err == nil {
			_ = conn.Close()
			return
		}
		select {
		case <-ctx.Done():
			s.t.Fatalf("nobody listens on %s: %v", socket, err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}
