// Package checkout finds the files of this repository for tests. runtime.Caller cannot do that, because tests are compiled with -trimpath.
package checkout

import (
	"os"
	"path/filepath"
	"strings"
)

// root is found when the program starts, because a test may change the working directory.
var root = findRoot()

// Path returns the path of a file in the repository, given its name relative to the top directory. The program must have been started in
// the repository, as `go test` does; otherwise the result is relative to the working directory.
func Path(name string) string { return filepath.Join(root, name) }

func findRoot() string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		text, _ := os.ReadFile(filepath.Join(dir, "go.mod")) // most directories have none
		if strings.Contains("\n"+string(text), "\nmodule github.com/holdfast-storage/holdfast\n") {
			return dir
		}
	}
	return "."
}
