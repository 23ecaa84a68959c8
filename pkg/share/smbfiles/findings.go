package smbfiles

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// maxNames limits the memory for a volume in which every name has a problem.
const maxNames = 1000

// findings has the names with a problem, by their paths in the volume.
type findings struct {
	mu    sync.Mutex
	names map[string]NameProblem
}

func (f *findings) addName(path string, problem NameProblem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.names == nil {
		f.names = map[string]NameProblem{}
	}
	if len(f.names) < maxNames || problem == NotUTF8 && len(f.names) < 2*maxNames {
		f.names[path] = problem
	}
}

func (f *findings) hasRawNames() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(f.names)), NotUTF8)
}

// forgetMissing drops the names of files that were renamed or removed.
func (f *findings) forgetMissing(root string) {
	f.mu.Lock()
	paths := slices.Collect(maps.Keys(f.names))
	f.mu.Unlock()
	for _, path := range paths {
		if _, err := os.Lstat(filepath.Join(root, path)); isGone(err) {
			f.mu.Lock()
			delete(f.names, path)
			f.mu.Unlock()
		}
	}
}

func (f *findings) warnings() (list []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	paths := slices.Sorted(maps.Keys(f.names))
	for _, problem := range []NameProblem{NotUTF8, Hidden, Replaced} {
		affected := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return f.names[path] != problem })
		if len(affected) == 0 {
			continue
		}
		text := fmt.Sprintf("rename %.200q through a mount: its name %s", affected[0], problem)
		if len(affected) > 1 {
			text += fmt.Sprintf(". That applies to at least %d files", len(affected))
		}
		list = append(list, text)
	}
	return list
}
