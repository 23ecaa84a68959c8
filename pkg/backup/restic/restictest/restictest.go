// Package restictest has repositories, locks and servers for tests that run the real restic.
package restictest

import (
	"bufio"
	"context"
	"embed"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Password opens the repositories of Create.
const Password = "password"

// files are the result of `restic init`, but the key is protected with scrypt's N=128. With its usual key, each run of restic would spend
// half a second on the password.
//
//go:embed repository
var files embed.FS

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Create creates an empty repository in a directory. All of these repositories have the same ID.
func Create(t testing.TB, dir string) {
	t.Helper()
	content, err := fs.Sub(files, "repository")
	must(t, err)
	must(t, os.CopyFS(dir, content))
	for _, name := range []string{"data", "index", "locks", "snapshots"} {
		must(t, os.Mkdir(filepath.Join(dir, name), 0o700))
	}
}

// Lock holds a shared lock on a repository of Create, as another machine's backup does, until release is called or the test ends.
func Lock(t testing.TB, dir string) (release func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, "restic", "--no-cache", "--repo", dir, "backup", "--stdin")
	cmd.Env, cmd.Cancel = append(os.Environ(), "RESTIC_PASSWORD="+Password), func() error { return cmd.Process.Signal(os.Interrupt) }
	input, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	await := func(want int) {
		waiting, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer stop()
		must(t, wait.Until(waiting, 10*time.Millisecond, func() (bool, error) {
			locks, err := filepath.Glob(filepath.Join(dir, "locks", "*[0-9a-f]"))
			return len(locks) == want, err
		}))
	}
	interrupt := func() {
		cancel()
		_ = input.Close() // newer versions wait for the end of their input
		_ = cmd.Wait()    // it was interrupted
	}
	t.Cleanup(interrupt)
	await(1)
	return func() { interrupt(); await(0) }
}

// Serve serves a directory with restic's REST protocol on loopback until the test ends, and returns the server's host and port.
func Serve(t testing.TB, dir string, flags ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "rclone", append([]string{"serve", "restic", "--config=", "--addr=127.0.0.1:0", dir}, flags...)...)
	log, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if address := regexp.MustCompile(`127\.0\.0\.1:[1-9]\d*`).FindString(lines.Text()); address != "" {
			return address
		}
	}
	t.Fatal("rclone has reported no address")
	return ""
}
