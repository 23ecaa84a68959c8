package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const packagesPage = "docs/development/packages.md"

// layerNames are the names that the documents give to the layers.
var layerNames = []string{"programs", "services", "drivers", "adapters", "pure", "domain"}

// expand turns "`csi/{rbd,cephfs}`, `deploy`" into three names.
func expand(cell string) (names []string) {
	for _, quoted := range code.FindAllString(cell, -1) {
		prefix, list, _ := strings.Cut(strings.Trim(quoted, "`}"), "{")
		for name := range strings.SplitSeq(list, ",") {
			names = append(names, prefix+name)
		}
	}
	return names
}

func TestTheMapListsEveryPackageInItsLayer(t *testing.T) {
	_, table, _ := strings.Cut(pages(t, filepath.Join("..", ".."))[packagesPage], "| layer | packages | job |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	all, layer := packages(t), -1
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		if name := strings.TrimSpace(cells[1]); name != "" {
			layer = slices.Index(layerNames, name)
		}
		for _, name := range expand(cells[2]) {
			if _, ok := all[name]; !ok || layerOf(name) != layer {
				t.Errorf("%s lists %s twice or in the wrong layer, or the package does not exist", packagesPage, name)
			}
			delete(all, name)
		}
	}
	for name := range all {
		t.Errorf("%s omits %s", packagesPage, name)
	}
}

func TestTheInternalPackagesAreGroupedBySubject(t *testing.T) {
	const maxEntries = 15
	if entries, err := os.ReadDir("../../pkg/internal"); err != nil || len(entries) > maxEntries {
		t.Errorf("pkg/internal has %d entries, and the limit is %d: put the new package into a group (%v)", len(entries), maxEntries, err)
	}
}

var sourcePath = regexp.MustCompile("`((?:pkg|csi|cmd)/[\\w/.]+)`")

func TestTheIntroductionsNameFilesThatExist(t *testing.T) {
	root := filepath.Join("..", "..")
	for _, page := range []string{"CONTRIBUTING.md", "docs/explanations/architecture.md"} {
		for _, match := range sourcePath.FindAllStringSubmatch(pages(t, root)[page], -1) {
			if found, _ := filepath.Glob(filepath.Join(root, match[1])); len(found) == 0 {
				t.Errorf("%s names %s, which does not exist", page, match[1])
			}
		}
	}
}

var cephCommand = regexp.MustCompile("(?m)(^ *|`|\\$\\()(ceph|rbd|rados) [a-z-]")

// docs/reference/commands.md is excluded: its Ceph commands produce input for the calculators and work on any cluster.
func TestPagesWithCephCommandsSayWhereToRunThem(t *testing.T) {
	for page, text := range pages(t, filepath.Join("..", "..")) {
		if !strings.HasPrefix(page, "docs/") || page == "docs/troubleshooting.md" || page == "docs/reference/commands.md" {
			continue
		}
		if cephCommand.MatchString(text) && !strings.Contains(text, "troubleshooting.md#run-cephs-commands)") {
			t.Errorf("%s has a command of Ceph, and no link to troubleshooting.md#run-cephs-commands", page)
		}
	}
}
