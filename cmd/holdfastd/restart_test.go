package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRestartRefusesADowngrade(t *testing.T) {
	const identity = `{"kind": "holdfast-standalone", `
	for name, files := range map[string]map[string]string{
		"a single machine": {"cluster.json": identity + `"version": 99}`},
		"a member":         {"cluster.json": identity + `"version": 3, "member": "m2"}`, "node.json": `{"format": 99}`},
	} {
		dir := t.TempDir()
		for file, text := range files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := checkVersions(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "newer") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
