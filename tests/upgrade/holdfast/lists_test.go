package holdfast

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// list is a command that lists stored state. It also names the output fields that vary over time or depend on which program runs.
type list struct {
	command string
	moments []string
}

// The first releases did not sort this list by time, so it is sorted by name before a comparison.
const allSnapshots = "volume snapshot list"

// lists returns commands that cover all stored state.
func lists() []list {
	return []list{
		{"volume list", nil},
		{allSnapshots, nil},
		{"volume snapshot list disk", nil},
		{"volume snapshot list files", nil},
		{"volume show disk", nil},
		{"volume orphans", nil},
		// The status varies, because a wave that started before a pause continues.
		{"plan list --all", []string{"status"}},
		{"pool list", []string{"stored_bytes", "available_bytes"}},
		{"pool show vms", []string{"stored_bytes", "available_bytes"}},
		{"policy show", nil},
		// The expiry varies, because a certificate without a host name is renewed.
		{"coordinator status", []string{"term", "commit_index", "last_contact", "certificate_expires"}},
		{"coordinator throttle", nil},
		{"nodes list", []string{"generation", "reported", "message"}}, // a reason keeps its code, but may be reworded
		{"osd list", nil},
		{"agent status", []string{"version", "generation", "scanned", "metrics_url"}},
		{"status", []string{
			"daemons", "used_bytes", "avail_bytes", "host_free_bytes", "stored_bytes", "max_avail_bytes", "objects", "observed_at", "age_seconds",
			// The released versions reported copies on a single disk as safe; see requireOneDiskVerdict.
			"checks", "data", "spare", "findings",
		}},
	}
}

// said runs each list command with the given version, and returns the outputs keyed by command.
func (c *cluster) said(v version) map[string]string {
	c.t.Helper()
	all := map[string]string{}
	for _, l := range lists() {
		all[l.command] = c.holdfast(v, slices.Concat(strings.Fields(l.command), []string{"-o", "json"})...)
	}
	all[allSnapshots] = c.sortByName(all[allSnapshots])
	return all
}

// sortByName sorts a JSON list of objects.
func (c *cluster) sortByName(list string) string {
	c.t.Helper()
	var objects []map[string]json.RawMessage
	if err := json.Unmarshal([]byte(list), &objects); err != nil {
		c.t.Fatalf("%v\n%s", err, list)
	}
	slices.SortFunc(objects, func(a, b map[string]json.RawMessage) int { return bytes.Compare(a["name"], b["name"]) })
	sorted, err := json.Marshal(objects)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(sorted)
}

// saysStill fails the test if the given version omits or changes anything that the earlier output contained.
func (c *cluster) saysStill(v version, before map[string]string, when string) {
	c.t.Helper()
	const balancer = `"manager_balancer"` // a coordinator that has just started does not know it yet
	for end := time.Now().Add(limit); strings.Contains(before["coordinator status"], balancer) && time.Now().Before(end); {
		if strings.Contains(c.holdfast(v, "coordinator", "status", "-o", "json"), balancer) {
			break
		}
		time.Sleep(time.Second)
	}
	now := c.said(v)
	for _, l := range lists() {
		fields.Keep(c.t, "the "+v.name+" holdfast "+l.command+" "+when, []byte(before[l.command]), []byte(now[l.command]), l.moments...)
	}
}

// requireOneDiskVerdict checks that the given version's CLI shows the current daemons' corrected verdict, namely that copies on a single
// disk are not safe. The CLI must show no other fault.
func (c *cluster) requireOneDiskVerdict(v version) {
	c.t.Helper()
	st := read[statusapi.Status](c, v, "status")
	// The cluster keeps the full ratio of the released version, which had no reserve before the seventh.
	all := len(st.Checks)
	st.Checks = slices.DeleteFunc(st.Checks, func(c health.Check) bool { return c.Code == "HF-RESERVE-LOW" })
	if isLow := len(st.Checks) < all; isLow == c.isAtLeast(released.Seventh) {
		c.t.Errorf("the %s holdfast status reports a low reserve: %t", v.name, isLow)
	}
	if !strings.HasPrefix(st.Verdict.Data, "not safe: all copies are on one disk") || !strings.HasPrefix(st.Verdict.Spare, "none") ||
		len(st.Checks) != 1 || st.Checks[0].Code != "HF-NO-REDUNDANCY" {
		c.t.Errorf("the %s holdfast status has %+v and %+v", v.name, st.Verdict, st.Checks)
	}
}
