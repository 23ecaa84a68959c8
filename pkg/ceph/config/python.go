package config

import (
	"bytes"
	_ "embed"
	"os"
	"path/filepath"
	"regexp"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// bcrypt is a Python module that replaces Debian 13's bcrypt module in the manager.
//
//go:embed bcrypt.py
var bcrypt []byte

var (
	importsBcrypt         = regexp.MustCompile(`(?m)^import bcrypt$`)
	noSubinterpretersText = []byte("PyO3 modules do not yet support subinterpreters")
)

// ManagerEnvironment returns additional environment variables for the manager, and writes the files that they refer to. The root is
// normally "/". The result is empty unless the machine needs a replacement for Python's bcrypt module, as Debian 13 does. The manager runs
// each module in its own interpreter, but that bcrypt can be loaded by only one interpreter per process. Without the replacement, no
// manager module starts, and the commands for CephFS volumes are missing.
func (p Paths) ManagerEnvironment(root string) ([]string, error) {
	common, err := os.ReadFile(filepath.Join(root, "usr/share/ceph/mgr/mgr_util.py"))
	if err != nil || !importsBcrypt.Match(common) ||
		!isSingleInterpreter(filepath.Join(root, "usr/lib/python3/dist-packages/bcrypt/_bcrypt*.so")) {
		return nil, nil //nolint:nilerr // a manager without the file does not load the module
	}
	dir := filepath.Join(p.Run(), "python")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return []string{"PYTHONPATH=" + dir}, durable.WriteFile(filepath.Join(dir, "bcrypt.py"), bcrypt, 0o644)
}

// isSingleInterpreter reports whether a library that matches the pattern supports only one interpreter per process.
func isSingleInterpreter(pattern string) bool {
	found, _ := filepath.Glob(pattern) // the pattern is well formed
	for _, path := range found {
		if library, err := os.ReadFile(path); err == nil && bytes.Contains(library, noSubinterpretersText) {
			return true
		}
	}
	return false
}
