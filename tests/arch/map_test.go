package arch

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var subjectCell = regexp.MustCompile("(?m)^\\| `([a-z/`, ]+)` \\|")

func TestContributingShowsTheSubjectsInTheirOrder(t *testing.T) {
	_, table, _ := strings.Cut(pages(t, filepath.Join("..", ".."))["CONTRIBUTING.md"], "| folder | owns |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var shown [][]string
	for _, match := range subjectCell.FindAllStringSubmatch(table, -1) {
		shown = append(shown, strings.Split(match[1], "`, `"))
	}
	if !slices.EqualFunc(shown, subjects, slices.Equal) {
		t.Errorf("CONTRIBUTING.md shows %v, and the order is %v", shown, subjects)
	}
}

func TestEachSubjectAndPackageSaysWhatItOwns(t *testing.T) {
	all := packages(t)
	for name, p := range all {
		if p.Doc == "" {
			t.Errorf("%s has no package comment", name)
		}
	}
	for _, folder := range slices.Concat(subjects...) {
		if _, exists := all[folder]; !exists {
			t.Errorf("%s has no doc.go", folder)
		}
	}
}

var sourcePath = regexp.MustCompile("`((?:pkg|csi|cmd)/[\\w/.]+)`")

func TestTheIntroductionsNameFilesThatExist(t *testing.T) {
	root := filepath.Join("..", "..")
	for _, page := range []string{"CONTRIBUTING.md", "docs/development/architecture.md"} {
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
		if !strings.HasPrefix(page, "docs/") || page == "docs/guides/troubleshooting.md" || page == "docs/reference/commands.md" {
			continue
		}
		if cephCommand.MatchString(text) && !strings.Contains(text, "troubleshooting.md#run-cephs-commands)") {
			t.Errorf("%s has a command of Ceph, and no link to troubleshooting.md#run-cephs-commands", page)
		}
	}
}
