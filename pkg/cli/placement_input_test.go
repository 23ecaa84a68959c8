package cli

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
	"github.com/holdfast-storage/holdfast/tests/harness/manual"
)

// runArgs returns a command's output, and its notes followed by its error.
func runArgs(args ...string) (out, said string) {
	var stdout, stderr bytes.Buffer
	cmd := New(Streams{Out: &stdout, Err: &stderr}, "test")
	cmd.SetArgs(args)
	if err := cmd.Execute(); err != nil {
		fmt.Fprintln(&stderr, "error:", err)
	}
	return stdout.String(), stderr.String()
}

func savedDump(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func exampleDumps(t *testing.T) map[string]string {
	t.Helper()
	dumps := map[string]string{}
	for flag, name := range map[string]string{"osdmap": "osd.json", "crush": "crush.txt", "pgs": "pg.json"} {
		data, err := os.ReadFile(filepath.Join("testdata", "placement", name))
		if err != nil {
			t.Fatal(err)
		}
		dumps[flag] = string(data)
	}
	return dumps
}

func balanceWith(t *testing.T, flag, text string) (out, said string) {
	t.Helper()
	args := []string{"placement", "balance"}
	for name, dump := range exampleDumps(t) {
		if name == flag {
			dump = text
		}
		args = append(args, "--"+name, savedDump(t, dump))
	}
	return runArgs(args...)
}

func TestDumpsThatCannotBeUsedAreExplained(t *testing.T) {
	if _, said := balanceWith(t, "osdmap", "epoch 40\nflags sortbitwise\n"); !regexp.MustCompile("plain-text.*-f json").MatchString(said) {
		t.Errorf("the plain form: %s", said)
	}
	if _, said := balanceWith(t, "pgs", `{"pg_stats": [{"pgid": "1.0", "state": "unknown"}]}`); !strings.Contains(said, "PGs is not known") {
		t.Errorf("unknown PGs: %s", said)
	}
	for _, text := range []string{"", "\n", "# begin crush map\n"} {
		if _, said := balanceWith(t, "crush", text); !strings.Contains(said, "the CRUSH map is empty") {
			t.Errorf("the CRUSH map %q: %s", text, said)
		}
	}
}

func TestRunningClusterAndItsCompressedDumpsGiveTheSamePlan(t *testing.T) {
	dumps, dir := exampleDumps(t), t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *'osd dump'*) f=%s;; *getcrushmap*) f=%s;; *) f=%s;; esac\nexec /bin/cat $f\n",
		savedDump(t, dumps["osdmap"]), savedDump(t, dumps["crush"]), savedDump(t, dumps["pgs"]))
	if err := executable.Write(filepath.Join(dir, "ceph"), []byte(script)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	if _, said := runArgs("placement", "balance", "--data-dir", dir); !strings.Contains(said, "there is no cluster in") {
		t.Errorf("without a cluster: %s", said)
	}
	keyring := config.Paths{Dir: dir}.Keyring(config.Admin)
	if os.MkdirAll(filepath.Dir(keyring), 0o700) != nil || os.WriteFile(keyring, nil, 0o600) != nil {
		t.Fatal("cannot write", keyring)
	}
	want, said := balanceWith(t, "pgs", gzipped(dumps["pgs"]))
	if !strings.Contains(want, "\nspace ") {
		t.Fatalf("from the dumps: %s%s", want, said)
	}
	if got, said := runArgs("placement", "balance", "--data-dir", dir); got != want || !strings.Contains(said, "reading the cluster in "+dir) {
		t.Errorf("%s%s", got, said)
	}
}

func TestTypedValuesMeanWhatTheUserMeant(t *testing.T) {
	const simulate = "placement simulate --osdmap testdata/placement/osd.json --crush testdata/placement/crush.txt "
	run := func(line string) (out, said string) {
		return runArgs(manual.Commands(line)[0]...)
	}
	for _, c := range [][3]string{ // typed, meant, note
		{"layout plan --disks 2x4TB,8TB,", "layout plan --disks 4TB,4TB,8TB"},
		{"layout plan --disks '4TB 8TB'", "layout plan --disks 4,000GB,8TB"},
		{"layout plan --disks 931.5G,1.8T,3.6T", "layout plan --disks 1TB,2TB,4TB", "3.6T is taken as 4TB"},
		{"layout grow --disks 4TB --step add:2x8TB --step replace:3.6T=8,000GB,",
			"layout grow --disks 4TB --step add:8TB,8TB --step replace:4TB=8TB"},
		{simulate + "--remove-osd osd.3 --add-host n9=2x3.6T", simulate + "--remove-osd 3 --add-host n9=4TB,4TB", "taken as 4TB"},
	} {
		got, said := run(c[0])
		if want, _ := run(c[1]); got != want || got == "" || !strings.Contains(said, c[2]) {
			t.Errorf("%s: %s%s", c[0], got, said)
		}
	}
	for line, want := range map[string]string{
		"layout plan --disks 3,6TB,8TB":                               "--disks: 3,6TB can mean 3.6TB or 3TB,6TB",
		"layout plan --disks 4,8,8":                                   "--disks: the sizes 4,8,8 have no unit",
		"layout grow --disks 4TB --step add:4TB --rate 150":           "--rate: 150 has no unit",
		"placement advise --bytes 3TB --osds 2 --hosts 6":             "more hosts than OSDs",
		"placement advise --bytes 3TB --osds 9 --hosts 2 --racks 3":   "more racks than hosts",
		"placement advise --bytes 30 --osds 9":                        "--bytes: 30 has no unit",
		"placement advise --bytes 3TB --osds 9 --failure-domain hots": `--failure-domain: "hots" is not`,
	} {
		if _, said := run(line); !strings.Contains(said, want) {
			t.Errorf("%s: %s, want %s", line, said, want)
		}
	}
}

func TestChangeSaysWhenItDoesNotFitOrCannotBeChecked(t *testing.T) {
	dumps := exampleDumps(t)
	plan := func(osds, pgs string, change ...string) (out, said string) {
		return runArgs(append([]string{
			"placement", "plan", "--osdmap", savedDump(t, osds), "--crush", savedDump(t, dumps["crush"]), "--pgs", savedDump(t, pgs),
		}, change...)...)
	}
	without := func(dump, field string) string { return strings.ReplaceAll(dump, field+`"`, field+`_ignored"`) }
	const unchecked, fullest = "free space is not checked", "the fullest OSD is"
	if out, said := plan(dumps["osdmap"], dumps["pgs"], "--add-osd", "n1=4TB"); !strings.Contains(out, fullest) ||
		strings.Contains(out, "does not fit") || strings.Contains(said, unchecked) {
		t.Errorf("with the usage of the OSDs: %s%s", out, said)
	}
	if out, said := plan(dumps["osdmap"], without(dumps["pgs"], "osd_stats"), "--add-osd", "n1=4TB"); strings.Contains(out, fullest) ||
		!strings.Contains(said, unchecked) {
		t.Errorf("without the usage of the OSDs: %s%s", out, said)
	}
	large := regexp.MustCompile(`("num_bytes": ?\d+)`).ReplaceAllString(dumps["pgs"], "${1}00")
	noRatios := without(dumps["osdmap"], "full_ratio")
	if out, said := plan(noRatios, large, "--remove-osd", "0"); !strings.Contains(out, "the data does not fit") ||
		!strings.Contains(said, "Ceph's defaults are used") {
		t.Errorf("with 100 times the data: %s%s", out, said)
	}
	full := regexp.MustCompile(`"kb": ?(\d+), ?"kb_used": ?\d+`).ReplaceAllString(dumps["pgs"], `"kb": $1, "kb_used": $1`)
	if out, said := plan(noRatios, full, "--remove-osd", "0"); !strings.Contains(out, "changes left out") {
		t.Errorf("with full OSDs and no ratios: %s%s", out, said)
	}
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(text))
	w.Close()
	return packed.String()
}
