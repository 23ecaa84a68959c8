package osdmap_test

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

const ruleText = "device 0 osd.0\ntype 0 osd\ntype 1 root\nroot r {\nalg straw2\nitem osd.0\n}\n" +
	"rule narrow {\nid 0\ntype replicated\nmin_size 3\nmax_size 4\nstep take r\nstep choose firstn 0 type osd\nstep emit\n}\n" +
	"rule any {\nid 2\ntype replicated\nstep take r\nstep choose firstn 0 type osd\nstep emit\n}\n"

// TestReleasesChooseAPoolsRuleInTheirOwnWay uses a pool of size 2, to which rule 0 does not apply in Ceph 16.
func TestReleasesChooseAPoolsRuleInTheirOwnWay(t *testing.T) {
	c, err := crush.Parse([]byte(ruleText))
	if err != nil {
		t.Fatal(err)
	}
	for release, want := range map[string][4]int{
		"":         {-1, -1, 2, -1},
		"pacific":  {-1, -1, 2, -1},
		"quincy":   {0, -1, 2, -1},
		"tentacle": {0, -1, 2, -1},
	} {
		for rule, want := range want {
			text := strings.Replace(small, `"crush_rule":0`, `"crush_rule":`+string(rune('0'+rule)), 1)
			m, err := osdmap.Parse([]byte(strings.Replace(text, `{`, `{"require_osd_release":"`+release+`",`, 1)))
			if err != nil {
				t.Fatal(err)
			}
			if got := osdmap.RuleOf(c, &m.Pools[0]); got != want {
				t.Errorf("%q: a pool with crush_rule %d has rule %d, want %d", release, rule, got, want)
			}
		}
	}
}
