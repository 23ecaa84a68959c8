// Package cephconf reads the options in a ceph.conf that Holdfast has written, and has the settings that machines and pods share. It does
// not support the rest of Ceph's syntax, such as quotes and continued lines. It is pure.
package cephconf

import "strings"

// Option is a line of ceph.conf.
type Option struct {
	Section string // "" before the first section
	Name    string // with underscores
	Value   string
}

// DefaultArgument returns the argument that makes the value a daemon's default. A value in the central configuration takes precedence.
func (o Option) DefaultArgument() string { return "--default-" + o.Name + "=" + o.Value }

// Parse returns the options of a text in their order.
func Parse(text string) (list []Option) {
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if name, value, isOption := strings.Cut(line, "="); strings.HasPrefix(line, "[") {
			section = strings.Trim(line, "[]")
		} else if isOption && !strings.HasPrefix(line, "#") {
			list = append(list, Option{section, Normalize(name), strings.TrimSpace(value)})
		}
	}
	return list
}

// Normalize returns an option's name with underscores. Ceph also accepts spaces and hyphens.
func Normalize(name string) string {
	return strings.NewReplacer(" ", "_", "-", "_").Replace(strings.TrimSpace(name))
}

// Overrides reports whether the option hides the value of `ceph config set WHO NAME` from some daemons or clients.
func (o Option) Overrides(who, name string) bool {
	if o.Name != Normalize(name) {
		return false
	}
	target := "global"
	for part := range strings.SplitSeq(who, "/") {
		if !strings.Contains(part, ":") { // the others are masks, such as class:hdd
			target = part
		}
	}
	contains := func(outer, inner string) bool { return outer == "global" || strings.HasPrefix(inner+".", outer+".") }
	return contains(o.Section, target) || contains(target, o.Section)
}

// These settings keep an idle cluster from writing to disk, whether it runs on machines or in pods. By default, the manager logs its
// statistics to the cluster log at each tick, and each log entry is a commit to the monitors' store. `clog to monitors` must be the same
// for all channels of a daemon. If only the audit channel is disabled, a Ceph 16 monitor fails an assertion in LogClient.
const (
	QuietClusterLog = `# commands that only read are in the monitor's own log; Ceph 19 renamed the option
mon cluster log file level = info
mon cluster log level = info
`
	QuietMon = `# RocksDB compacts as needed; a compaction after each trim rewrites the store every few minutes
mon compact on trim = false
`
	QuietMgr = `# statistics and commands are in the manager's own log
clog to monitors = false
# warnings of the modules, without their progress lines
debug mgr = 1/5
`
	QuietAll = `# no tables of RocksDB's statistics every ten minutes; a crash still logs them from memory
debug rocksdb = 1/5
`
)
