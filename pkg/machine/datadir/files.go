package datadir

import "github.com/holdfast-storage/holdfast/pkg/base/shell"

// Command returns a CLI command line that addresses a directory's cluster.
func Command(dir string, words ...string) string {
	if dir == "" || dir == "/var/lib/holdfast" {
		return "holdfast " + shell.Join(words...)
	}
	return "holdfast " + shell.Join(append([]string{"--data-dir", dir}, words...)...)
}
