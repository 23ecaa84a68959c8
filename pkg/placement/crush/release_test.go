package crush_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// recorded reads a file of testdata.
func recorded(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// TestMapsOfLaterReleasesComeOutAsTheyWentIn uses one map in the three forms written by each release's crushtool.
func TestMapsOfLaterReleasesComeOutAsTheyWentIn(t *testing.T) {
	for _, release := range []string{"reef", "tentacle"} {
		binary, text := recorded(t, release+".bin"), recorded(t, release+".txt")
		for _, form := range []string{".bin", ".txt", ".json"} {
			t.Run(release+form, func(t *testing.T) {
				m, err := crush.Parse(recorded(t, release+form))
				if err != nil {
					t.Fatal(err)
				}
				if got, err := m.Binary(); err != nil || !bytes.Equal(got, binary) {
					t.Errorf("the binary form differs (%v):\n%x\n%x", err, got, binary)
				}
				if got, err := m.Text(); err != nil || got != string(text) {
					t.Errorf("%v, %s", err, firstDifference([]byte(got), text))
				}
			})
		}
	}
}

func TestSizesThatWereThereComeOutAgain(t *testing.T) {
	rule := head + "host a {\nalg straw2\nitem osd.0\n}\nrule r {\nid 0\ntype replicated\n%sstep take a\nstep emit\n}\n"
	for _, sizes := range []string{"", "min_size 1\nmax_size 100\n", "min_size 2\nmax_size 3\n"} {
		m, err := crush.Parse([]byte(strings.Replace(rule, "%s", sizes, 1)))
		if err != nil {
			t.Fatal(err)
		}
		text, err := m.Clone().Text()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.ReplaceAll(text, "\t", ""); !strings.Contains(got, "type replicated\n"+sizes+"step take a\n") {
			t.Errorf("%q became\n%s", sizes, text)
		}
	}
}
