package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+?) *$`)
	fenced  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	code    = regexp.MustCompile("`[^`\n]*`")
	htmlID  = regexp.MustCompile(`<a id="([^"]+)">`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors are the names that GitHub gives the headings of a page, and those that the page defines.
func anchors(page string) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		names = append(names, strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	for _, m := range htmlID.FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return names
}

// pages returns all documents in the repository, by path.
func pages(t *testing.T, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case filepath.Ext(path) != ".md":
			return nil
		}
		data, err := os.ReadFile(filepath.Join(root, path))
		all[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestLinksLeadSomewhere checks every link, on every page, whose target is inside the repository.
func TestLinksLeadSomewhere(t *testing.T) {
	root := filepath.Join("..", "..")
	all := pages(t, root)
	for page, text := range all {
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(fenced.ReplaceAllString(text, ""), ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
			} else if anchor != "" && !slices.Contains(anchors(all[target]), anchor) {
				t.Errorf("%s links to %s, and the headings there are %v", page, m[1], anchors(all[target]))
			}
		}
	}
}

// alertAddresses are the pages and sections to which the alert rules of released versions link. Users have installed copies of those.
var alertAddresses = strings.Fields(`
	docs/health-codes.md docs/runbooks.md#a-certificate-ends docs/runbooks.md#a-certificate-expires docs/runbooks.md#a-disk-dies
	docs/runbooks.md#a-plan-does-not-go-on docs/runbooks.md#a-plan-is-stuck docs/runbooks.md#the-cluster-is-full
	docs/runbooks.md#the-quorum-is-lost`)

func resolves(all map[string]string, address string) bool {
	page, anchor, _ := strings.Cut(address, "#")
	return all[page] != "" && (anchor == "" || slices.Contains(anchors(all[page]), anchor))
}

func TestLinksOfInstalledAlertsResolve(t *testing.T) {
	all := pages(t, "../..")
	for _, address := range alertAddresses {
		if !resolves(all, address) {
			t.Errorf("a released version refers to %s, which does not exist", address)
		}
	}
}

var manualAddress = regexp.MustCompile(`docs/(?:(?:tutorials|guides|reference|explanations)/)?[a-z-]+\.md(?:#[a-z0-9-]+)?`)

func TestLinksInMessagesAndManifestsResolve(t *testing.T) {
	all, root := pages(t, "../.."), os.DirFS("../..")
	for _, dir := range []string{".github", "cmd", "csi", "deploy", "images", "pkg"} {
		err := fs.WalkDir(root, dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || strings.Contains(path, "/testdata/") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			for _, address := range manualAddress.FindAllString(string(text), -1) {
				if !resolves(all, address) {
					t.Errorf("%s refers to %s, which does not exist", path, address)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheIndexLinksToEveryPage(t *testing.T) {
	all := pages(t, "../..")
	for page := range all {
		if name, ok := strings.CutPrefix(page, "docs/"); ok && name != "README.md" && !strings.Contains(all["docs/README.md"], "("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}
