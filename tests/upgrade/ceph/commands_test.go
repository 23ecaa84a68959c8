package ceph

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/transcript"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// The test re-executes itself in an environment where a given Ceph release is installed, and passes the data directory and the golden file
// in these variables.
const (
	envDir    = "HOLDFAST_RECORD_DIR"
	envGolden = "HOLDFAST_RECORD_GOLDEN"
)

// TestUpSendsTheRecordedCommands records the Ceph commands that are sent during a first `up`, a second `up` and an upgrade, and compares
// them with golden files.
func TestUpSendsTheRecordedCommands(t *testing.T) {
	if dir := os.Getenv(envDir); dir != "" {
		transcript.Compare(t, os.Getenv(envGolden), recordUp(t, dir))
		return
	}
	tier.Long(t)
	reef, tentacle := release.With(t, 18), release.With(t, 20)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t)
	bin := filepath.Dir(realceph.Binary(t, "holdfastd")) // the child starts in the root directory, and cannot find the checkout
	for _, run := range []struct {
		name string
		on   release.Machine
	}{{"first-up", reef}, {"second-up", reef}, {"upgrade", tentacle}} {
		golden, err := filepath.Abs(filepath.Join("testdata", run.name+".golden"))
		if err != nil {
			t.Fatal(err)
		}
		c.last = &run.on
		child := []string{"env", "HOLDFAST_BIN=" + bin, envDir + "=" + c.dir, envGolden + "=" + golden, self, "-test.run=^" + t.Name() + "$"}
		if out, err := run.on.Run(t.Context(), child...); err != nil {
			t.Errorf("%s: %v\n%s", run.name, err, out)
		}
		c.holdfast(run.on, "down")
	}
}

// recordUp runs a supervisor until the cluster is up, and leaves the daemons running.
func recordUp(t *testing.T, dir string) []string {
	t.Helper()
	var recorder transcript.Recorder
	dialer := native.NewDialer()
	defer dialer.Close()
	options := installation.Options{DataDir: dir, CSI: new(false), Agent: new(false), S3: supervisorapi.Gateway{On: true}}
	s, err := supervisor.Open(t.Context(), options, installation.Tools{
		Dialer: recorder.Dialer(dialer), Runner: command.System{}, Log: slog.New(slog.DiscardHandler),
		Executable: realceph.Binary(t, "holdfastd"),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err = s.Run(ctx, func(e supervisorapi.Event) error {
		if e.State == supervisorapi.EventFail {
			t.Error(e.Text)
		}
		if e.State == supervisorapi.EventFail || e.State == supervisorapi.EventReady {
			stop()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(recorder.Take(), placedOSDs.MatchString)
}

// placedOSDs matches a correct record of some or all of the three OSDs. The observer writes it whenever it sees a new OSD, so neither its
// position nor its count is fixed. Any other value remains in the transcript, and fails the comparison.
var placedOSDs = regexp.MustCompile(`^config-key set: key=holdfast/osds-placed val=\{("[012]":"[0-9a-f-]{36}",?){1,3}\}$`)
