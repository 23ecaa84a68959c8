package runner

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// fingerprint summarises the state that determines whether Activate has work to do: the inventory, the supervisor's OSDs, and which local
// OSDs are running. It neither reads a disk nor queries Ceph. It returns "" if the fingerprint cannot be computed.
func (o *OSDs) fingerprint() string {
	if o.Generation == nil {
		return ""
	}
	own, err := o.Supervisor.OwnOSDs()
	if err != nil {
		return ""
	}
	text := fmt.Sprint(o.Generation(), own)
	dirs, _ := filepath.Glob(filepath.Join(o.Paths.Dir, "osd.*")) // fails only for a bad pattern
	for _, dir := range dirs {
		id, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(dir), "osd."))
		if err != nil {
			continue
		}
		if running, err := o.daemonRunner().Running(id); err != nil || !running {
			return "" // a stopped OSD's disk may come back unnoticed
		}
		text += fmt.Sprint(" ", id)
	}
	return text
}
