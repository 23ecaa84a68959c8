package main

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// healthCodes returns the manual page that lists all health codes.
func healthCodes() string {
	var b strings.Builder
	fmt.Fprint(&b, "<!-- `make generate` writes this file from pkg/health/codes. -->\n\n# Health codes\n\n"+
		"`holdfast status`, events, metrics and alerts all use these codes. `holdfast explain CODE` prints the same text without a cluster. "+
		"DIR is the cluster's directory (`--data-dir`). After a fix, check that `holdfast status` no longer shows the code.\n\n"+
		"For `ceph`, `rbd` and `rados`, see [where to run Ceph's commands](guides/troubleshooting.md#run-cephs-commands).\n")
	for _, c := range codes.All() {
		t, _ := codes.Explain(c)
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", c, t.Meaning)
		for _, line := range [][2]string{{"Impact", t.Impact}, {"Diagnose", t.Diagnose}, {"Fix", t.Fix}, {"Verify", codes.OwnVerify(c)}} {
			if line[1] != "" {
				fmt.Fprintf(&b, "- **%s:** %s\n", line[0], line[1])
			}
		}
		for _, kind := range codes.Kinds() {
			if reason := codes.WhyNotReported(c, kind); reason != "" {
				fmt.Fprintf(&b, "- **Not reported on %s:** %s.\n", kind, reason)
			}
		}
		if names := codes.Checks(c); len(names) > 0 && c != codes.CephOther { // the catch-all code has no fixed list of Ceph checks
			fmt.Fprintf(&b, "- **Ceph's health checks:** `%s`\n", strings.Join(names, "`, `"))
		}
	}
	return b.String()
}
