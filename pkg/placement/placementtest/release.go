package placementtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Release runs the tools of one release of Ceph.
type Release struct {
	Root     string // the root directory that it is installed in; "" for this machine's own
	Sizeless bool   // CRUSH rules have no size range: Ceph 17 and later
	MSR      bool   // MSR rules are supported: Ceph 19 and later
}

// Releases returns the installed Ceph release, and the releases in the root directories listed in HOLDFAST_CEPH_ROOTS (separated by colons;
// chroot needs root).
func Releases(t testing.TB) []Release {
	t.Helper()
	all := []Release{{}}
	for _, root := range filepath.SplitList(os.Getenv("HOLDFAST_CEPH_ROOTS")) {
		all = append(all, Release{Root: root})
	}
	for i := range all {
		all[i].Sizeless = all[i].acceptsRule(t, "replicated", "choose firstn")
		all[i].MSR = all[i].acceptsRule(t, "msr_indep", "choosemsr")
	}
	return all
}

// acceptsRule reports whether crushtool accepts a rule of that type, with that step and no size range.
func (r Release) acceptsRule(t testing.TB, kind, step string) bool {
	t.Helper()
	text := fmt.Sprintf("device 0 osd.0\ntype 0 osd\ntype 1 root\nroot r {\nalg straw2\nitem osd.0\n}\n"+
		"rule x {\nid 0\ntype %s\nstep take r\nstep %s 0 type osd\nstep emit\n}\n", kind, step)
	return r.Command(t.Context(), "crushtool", "-c", r.put(t, "text", []byte(text)), "-o", "/dev/null").Run() == nil
}

// Name returns the name of the release's root directory.
func (r Release) Name() string {
	if r.Root == "" {
		return "installed"
	}
	return filepath.Base(r.Root)
}

// Command returns a command for one of the release's tools. Crash reports are disabled, because some maps make the tools crash.
func (r Release) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	if r.Root != "" {
		name, args = "chroot", append([]string{r.Root, name}, args...)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "CEPH_ARGS=--crash-dir=")
	return cmd
}

// Dir makes a directory for files that the release's tools read and write, and returns its path as they see it.
func (r Release) Dir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(r.File("/tmp"), "holdfast")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join("/tmp", filepath.Base(dir))
}

// File translates a path in the release's root directory to a path for the test.
func (r Release) File(path string) string { return filepath.Join(r.Root, path) }

func (r Release) put(t testing.TB, name string, data []byte) string {
	t.Helper()
	file := filepath.Join(r.Dir(t), name)
	if err := os.WriteFile(r.File(file), data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func (r Release) get(t testing.TB, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(r.File(file))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func (r Release) run(t testing.TB, name string, args ...string) []byte {
	t.Helper()
	return output(t, r.Command(t.Context(), name, args...))
}

// Compile compiles a text CRUSH map with crushtool, which rejects OSD weights above 100.
func (r Release) Compile(t testing.TB, text string) []byte {
	t.Helper()
	from := r.put(t, "text", []byte(text))
	r.run(t, "crushtool", "-c", from, "-o", from+".bin")
	return r.get(t, from+".bin")
}

// Read returns the map as the release's osdmaptool dumps it. All pools are marked as erasure-coded for the dump, because Ceph 18 and later
// compute a read balance score for replicated pools, and crash on unusual maps.
func (r Release) Read(t testing.TB, im *Image) *osdmap.Map {
	t.Helper()
	unrated, types := *im, map[int64]uint8{}
	unrated.Pools = slices.Clone(im.Pools)
	for i, pool := range im.Pools {
		unrated.Pools[i].Type, types[pool.ID] = crush.Erasure, pool.Type
	}
	m, err := osdmap.Parse(r.run(t, "osdmaptool", r.write(t, &unrated), "--dump", "json"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.Pools {
		m.Pools[i].Type, m.Pools[i].RuleByID = types[m.Pools[i].ID], r.Sizeless
	}
	return m
}

// Mappings returns all PG mappings, from `osdmaptool --test-map-pgs-dump-all`.
func (r Release) Mappings(t testing.TB, im *Image) map[osdmap.PG]osdmap.Mapping {
	t.Helper()
	return parseMappings(r.run(t, "osdmaptool", r.write(t, im), "--test-map-pgs-dump-all"))
}

// Cleanup returns the commands with which osdmaptool, like the monitors, would cancel invalid upmaps.
func (r Release) Cleanup(t testing.TB, im *Image) []string {
	t.Helper()
	file := r.write(t, im)
	r.run(t, "osdmaptool", file, "--upmap-cleanup", file+".commands")
	return lines(r.get(t, file+".commands"))
}

func (r Release) write(t testing.TB, im *Image) string {
	t.Helper()
	data, err := im.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return r.put(t, "osdmap", data)
}
