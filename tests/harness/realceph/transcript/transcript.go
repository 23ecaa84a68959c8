// Package transcript records the commands that change a Ceph cluster, and compares them with a golden file. With HOLDFAST_UPDATE_GOLDEN=1
// the test writes the file instead.
//
// A transcript lists each command once, so retries and polling do not show. Values that differ from run to run are masked.
package transcript

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Recorder collects the commands of any number of connections. The zero value is ready for use.
type Recorder struct {
	mu    sync.Mutex
	lines []string
}

// query matches the commands that change nothing. A command that is not listed counts as a change.
var query = regexp.MustCompile(`^(df|health|status|versions|quorum_status|auth get-key|` +
	`osd (df|perf|tree|metadata|getcrushmap|safe-to-destroy)|pg ls-by-pool|.* (dump|get|info|ls|ok-to-stop|stat|status))$`)

// masked lists the arguments whose values are masked, because they are IDs or depend on the order in which Ceph's own pools appear.
var masked = []string{"uuid", "prior_version"}

// keyringSection matches the name of an entity in a keyring.
var keyringSection = regexp.MustCompile(`(?m)^\[(.*)\]$`)

// keyringKey matches a key in a keyring.
var keyringKey = regexp.MustCompile(`(?m)^\s*key = (\S+)$`)

func (r *Recorder) add(cmd map[string]any, input []byte) {
	line := fmt.Sprint(cmd["prefix"])
	if query.MatchString(line) {
		return
	}
	line += ":"
	for _, name := range slices.Sorted(maps.Keys(cmd)) {
		switch {
		case name == "prefix" || name == "format":
		case slices.Contains(masked, name):
			line += " " + name + "=*"
		default:
			line += fmt.Sprintf(" %s=%v", name, cmd[name])
		}
	}
	if cmd["prefix"] == "auth import" {
		for _, section := range keyringSection.FindAllSubmatch(input, -1) {
			line += " entity=" + string(section[1])
		}
		for _, key := range keyringKey.FindAllSubmatch(input, -1) {
			keyType, _ := config.TypeOfKey(string(key[1])) // the golden file shows a key of no known type
			line += " key_type=" + keyType.String()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.lines, line) {
		r.lines = append(r.lines, line)
	}
}

// Take returns the commands since the last call, in the order of their first use. Consecutive commands of one kind may have run
// concurrently, and are sorted.
func (r *Recorder) Take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	lines := r.lines
	r.lines = nil
	for start, end := 0, 0; start < len(lines); start = end {
		kind, _, _ := strings.Cut(lines[start], ":")
		for end < len(lines) && strings.HasPrefix(lines[end], kind+":") {
			end++
		}
		slices.Sort(lines[start:end])
	}
	return lines
}

// Cluster returns a connection that records its commands.
func (r *Recorder) Cluster(c ceph.Cluster) ceph.Cluster { return recording{c, r} }

// Dialer returns a dialer whose connections record their commands.
func (r *Recorder) Dialer(d ceph.Dialer) ceph.Dialer { return dialer{d, r} }

type dialer struct {
	ceph.Dialer

	recorder *Recorder
}

func (d dialer) Dial(ctx context.Context, to ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	c, err := d.Dialer.Dial(ctx, to, as)
	if err != nil {
		return nil, err
	}
	return d.recorder.Cluster(c), nil
}

type recording struct {
	ceph.Cluster

	recorder *Recorder
}

func (c recording) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	c.recorder.add(cmd, input)
	return c.Cluster.Mon(ctx, cmd, input)
}

func (c recording) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	c.recorder.add(cmd, input)
	return c.Cluster.Mgr(ctx, cmd, input)
}

// Compare fails the test if the lines differ from those of the golden file.
func Compare(t testing.TB, golden string, lines []string) {
	t.Helper()
	got := strings.Join(lines, "\n") + "\n"
	if os.Getenv("HOLDFAST_UPDATE_GOLDEN") != "" {
		if err := os.MkdirAll(filepath.Dir(golden), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got, "\n")); diff != "" {
		t.Errorf("the commands differ from %s (-want +got); if that is intended, run the test with HOLDFAST_UPDATE_GOLDEN=1:\n%s", golden, diff)
	}
}
