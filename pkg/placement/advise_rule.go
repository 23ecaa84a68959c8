package placement

import (
	"fmt"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// makeRule sets the pool's CRUSH rule and erasure-code profile.
func (a *Advice) makeRule() {
	take, mode := "take default", "firstn"
	if a.Policy.Class != "" {
		take += " class " + a.Policy.Class
	}
	if a.Type == "erasure" {
		mode = "indep"
		a.ECProfile = map[string]string{"k": strconv.Itoa(a.K), "m": strconv.Itoa(a.M), "crush-failure-domain": a.Domain}
		if a.Policy.Class != "" {
			a.ECProfile["crush-device-class"] = a.Policy.Class
		}
	}
	a.Rule = []string{take, fmt.Sprintf("chooseleaf %s 0 type %s", mode, a.Domain), "emit"}
	if a.Domain == "osd" {
		a.Rule[1] = fmt.Sprintf("choose %s 0 type osd", mode)
	}
	if g := a.Policy.Grouping; g.Copies > 0 {
		a.Rule = []string{take, "choose firstn 0 type " + a.Domain, fmt.Sprintf("chooseleaf firstn %d type %s", g.Copies, g.SubDomain), "emit"}
	}
}

// Commands returns the commands that create the advised pool. Its rule and profile are named after the pool.
func (a *Advice) Commands(pool string) []string {
	quotedClass := ""
	if a.Policy.Class != "" {
		quotedClass = " " + shell.Quote(a.Policy.Class)
	}
	var list []string
	if a.Type == "erasure" {
		if quotedClass != "" {
			quotedClass = " crush-device-class=" + shell.Quote(a.Policy.Class)
		}
		list = append(list,
			fmt.Sprintf("ceph osd erasure-code-profile set %s k=%d m=%d crush-failure-domain=%s%s",
				shell.Quote(pool), a.K, a.M, shell.Quote(a.Domain), quotedClass),
			fmt.Sprintf("ceph osd pool create %s %d %d erasure %s", shell.Quote(pool), a.PGs, a.PGs, shell.Quote(pool)))
	} else {
		list = append(list,
			fmt.Sprintf("ceph osd crush rule create-replicated %s default %s%s", shell.Quote(pool), shell.Quote(a.Domain), quotedClass),
			fmt.Sprintf("ceph osd pool create %s %d %d replicated %s", shell.Quote(pool), a.PGs, a.PGs, shell.Quote(pool)),
			fmt.Sprintf("ceph osd pool set %s size %d", shell.Quote(pool), a.Size))
	}
	if a.Policy.Grouping.Copies > 0 { // no command creates such a rule
		list[0] = fmt.Sprintf("# add the rule %q to the CRUSH map, with the steps %q", pool, a.Rule)
	}
	return append(list, fmt.Sprintf("ceph osd pool set %s min_size %d", shell.Quote(pool), a.MinSize))
}
