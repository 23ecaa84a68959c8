package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func runLine(t *testing.T, line string) (string, error) {
	t.Helper()
	var out, err bytes.Buffer
	cmd := New(Streams{Out: &out, Err: &err}, "test")
	cmd.SetArgs(strings.Fields(line))
	failed := cmd.Execute()
	return out.String(), failed
}

func TestLayoutTranscripts(t *testing.T) { checkTranscript(t, "layout.txt") }

// checkTranscript compares command output with a file in testdata, in which each command follows a "$" and precedes its output.
// HOLDFAST_GOLDEN=write regenerates the file.
func checkTranscript(t *testing.T, file string) {
	t.Helper()
	path := filepath.Join("testdata", file)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for line := range strings.Lines(string(text)) {
		command, ok := strings.CutPrefix(line, "$ holdfast ")
		if !ok {
			continue
		}
		out, err := runLine(t, command)
		got.WriteString(line + out)
		if err != nil {
			got.WriteString("error: " + err.Error() + "\n")
		}
		got.WriteString("\n")
	}
	if os.Getenv("HOLDFAST_GOLDEN") == "write" {
		if err := os.WriteFile(path, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(string(text), got.String()); diff != "" {
		t.Fatal(diff)
	}
}

func TestLayoutForScripts(t *testing.T) {
	out, err := runLine(t, "layout plan --disks 4TB,8TB,8TB --reserve 0 -o json")
	if err != nil {
		t.Fatal(err)
	}
	var plan struct {
		Capacity    int64 `json:"capacity_bytes"`
		Unprotected int64 `json:"unprotected_bytes"`
		Raw         int64 `json:"raw_bytes"`
		Slices      []struct {
			Size    int64 `json:"size_bytes"`
			Level   string
			Members []string
		}
	}
	if err := json.Unmarshal([]byte(out), &plan); err != nil {
		t.Fatal(err)
	}
	if plan.Capacity != 12e12 || plan.Unprotected != 0 || plan.Raw != 20e12 || len(plan.Slices) != 2 || plan.Slices[0].Level != "raid5" ||
		plan.Slices[0].Size != 4e12 || len(plan.Slices[1].Members) != 2 {
		t.Fatalf("%+v", plan)
	}
	out, err = runLine(t, "layout grow --disks 4TB --step add:8TB --step replace:4TB=8TB --step add:8TB,8TB --reserve 0 -o json")
	if err != nil {
		t.Fatal(err)
	}
	var growth struct {
		Passes int
		Sync   int64 `json:"sync_bytes"`
		Steps  []struct {
			Kind       string
			After      int64 `json:"capacity_after_bytes"`
			Sync       int64 `json:"sync_bytes"`
			Passes     int
			Redundancy int   `json:"redundancy_during"`
			Forecast   int64 `json:"forecast_seconds"`
		}
	}
	if err := json.Unmarshal([]byte(out), &growth); err != nil {
		t.Fatal(err)
	}
	if growth.Passes != 5 || growth.Sync != 20e12 || len(growth.Steps) != 3 || growth.Steps[2].After != 24e12 || growth.Steps[1].Passes != 2 {
		t.Fatalf("%+v", growth)
	}
}
