package admin

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// slowMonitors matches the summary of SLOW_OPS if it names only monitors. Ceph reports this only as text.
var slowMonitors = regexp.MustCompile(`blocked for (\d{1,9}) sec, (?:daemons \[)?(mon\.[\w-]+(?:,mon\.[\w-]+)*)\]? ha(?:s|ve) slow ops`)

// SlowMonitors returns the IDs of the monitors in the summary of SLOW_OPS, and the age of the oldest operation. It returns no IDs if the
// summary also names another daemon.
func SlowMonitors(summary string) (ids []string, oldest time.Duration) {
	match := slowMonitors.FindStringSubmatch(summary)
	if match == nil {
		return nil, 0
	}
	for name := range strings.SplitSeq(match[2], ",") {
		ids = append(ids, strings.TrimPrefix(name, "mon."))
	}
	seconds, _ := strconv.Atoi(match[1]) // the expression allows only small numbers
	return ids, time.Duration(seconds) * time.Second
}
