package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/images/archive"
)

// trimVersion is part of the cache key. Increase it when trimmed changes its result.
const trimVersion = "2"

// trimmed returns the layer without the paths that match a pattern, and with usable Python bytecode. The result is cached next to the
// complete layer, so a change of the patterns installs no package again.
func trimmed(full archive.Layer, patterns []string) (archive.Layer, error) {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || path.IsAbs(pattern) || path.Clean(pattern) != pattern {
			return archive.Layer{}, fmt.Errorf("%q is not a shell pattern for a path without a leading or trailing slash", pattern)
		}
	}
	key := sha256.Sum256([]byte(trimVersion + "\n" + strings.Join(patterns, "\n")))
	stem := fmt.Sprintf("%s-trimmed-%x", strings.TrimSuffix(full.Path, ".tar"), key[:4])
	unlock, err := lock(full.Path + ".lock")
	if err != nil {
		return archive.Layer{}, err
	}
	defer unlock()
	// The digest file has the digests of the complete layer and of the result. As for the complete layer, it is written last.
	file, digestPath := stem+".tar", stem+".sha256"
	recorded, _ := os.ReadFile(digestPath) // if it is unreadable, the layer is written again
	if digest, ok := strings.CutPrefix(string(recorded), full.Digest+"\n"); ok && len(digest) == 2*sha256.Size {
		if _, err := os.Stat(file); err == nil {
			return archive.Layer{Path: file, Digest: digest, CreatedBy: full.CreatedBy}, nil
		}
	}
	defer os.Remove(file + ".new")
	layer, err := full.Without(file+".new", func(name string) bool { return matchesAny(patterns, name) }, redateBytecode)
	if err != nil {
		return archive.Layer{}, err
	}
	if err := errors.Join(os.RemoveAll(digestPath), os.Rename(layer.Path, file)); err != nil {
		return archive.Layer{}, fmt.Errorf("store trimmed layer: %w", err)
	}
	if err := os.WriteFile(digestPath, []byte(full.Digest+"\n"+layer.Digest), 0o644); err != nil {
		return archive.Layer{}, fmt.Errorf("store digest of trimmed layer: %w", err)
	}
	layer.Path = file
	return layer, nil
}

// matchesAny reports whether the path matches one of the patterns, which must be well formed.
func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches
	})
}

// packageVersions returns a sorted line "NAME VERSION" for each installed package in dpkg's status file (deb822(5)).
func packageVersions(status string) string {
	var lines []string
	for stanza := range strings.SplitSeq(status, "\n\n") {
		fields := map[string]string{}
		for line := range strings.SplitSeq(stanza, "\n") {
			name, value, _ := strings.Cut(line, ": ") // the name of a continuation line starts with a space
			fields[name] = value
		}
		if strings.HasSuffix(fields["Status"], " installed") {
			lines = append(lines, fields["Package"]+" "+fields["Version"]+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
