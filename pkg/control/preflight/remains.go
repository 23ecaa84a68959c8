package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// judgeDaemons reports the clusters whose daemons run on this machine. Holdfast's daemons are recognized by their configuration, which is
// below dir or in a pod.
func judgeDaemons(running []process.Visible, dir string) []Finding {
	programs := map[string][]string{} // keyed by cluster
	for _, p := range running {
		name := p.Program()
		if !slices.Contains([]string{"ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds"}, name) {
			continue
		}
		cluster := cmp.Or(process.Flag(p.Args, "--fsid"), process.Flag(p.Args, "--conf"), "/etc/ceph/ceph.conf")
		if !slices.Contains(programs[cluster], name) {
			programs[cluster] = append(programs[cluster], name)
		}
	}
	var findings []Finding
	for _, cluster := range slices.Sorted(maps.Keys(programs)) {
		found := fmt.Sprintf("%s of %s", strings.Join(programs[cluster], ", "), cluster)
		if filepath.IsAbs(cluster) && pathid.Within(cluster, dir) || cluster == (config.Paths{Dir: config.PodDir}).Conf() {
			findings = append(findings, Finding{"cluster", OK, "already running on this machine: " + found, ""})
			continue
		}
		findings = append(findings, Finding{
			"other Ceph", Warning, "running on this machine: " + found,
			"join that cluster instead of creating one, or do not use its disks for the new cluster",
		})
	}
	return findings
}

// findRemains lists the entries of Ceph's or Rook's directory, except the empty directories that Debian's packages create.
func findRemains(root, dir string) ([]string, error) {
	var found []string
	top := filepath.Join(root, dir)
	err := filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		}
		below, _ := filepath.Rel(top, name)
		if deep := strings.Count(below, "/") > 0; !entry.IsDir() || deep && below != "crash/posted" {
			found = append(found, below)
			if entry.IsDir() {
				return filepath.SkipDir
			}
		}
		return nil
	})
	return found, err
}

// remains lists the directories that another Ceph installation leaves behind.
var remains = [...]struct{ dir, of, means string }{
	{"/var/lib/rook", "Rook", "a running Rook cluster keeps its monitors here, and a new one would reuse them. Holdfast uses neither this " +
		"directory nor that cluster's disks: see docs/guides/moving-from-rook.md"},
	{"/var/lib/ceph", "another Ceph", "that cluster's daemons may be running, or start at the next boot. Holdfast uses neither this " +
		"directory nor that cluster's disks: find out whether it is still in use"},
}

func judgeRemains(root string) []Finding {
	var findings []Finding
	for _, r := range remains {
		list, err := findRemains(root, r.dir)
		switch {
		case err != nil:
			findings = append(findings, unreadableFinding("remains", r.dir, err))
		case len(list) > 0:
			findings = append(findings, Finding{"remains", Warning,
				fmt.Sprintf("%s (left by %s) contains %s", r.dir, r.of, plural.List(list, maxListed)),
				r.means})
		}
	}
	if len(findings) == 0 {
		return []Finding{{"remains", OK, "no leftovers of Rook or another Ceph cluster", ""}}
	}
	return findings
}

// unreadableFinding returns the finding for data that could not be read.
func unreadableFinding(check, what string, err error) Finding {
	if errors.Is(err, os.ErrPermission) {
		return Finding{check, Unknown, "only root can read " + what, "run it with sudo"}
	}
	return Finding{check, Unknown, fmt.Sprintf("%s: %v", what, err), ""}
}

// maxListed is how many entries of a list a finding names.
const maxListed = 3
