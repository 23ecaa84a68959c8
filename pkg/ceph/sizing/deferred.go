package sizing

import "github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"

// DeferredWriteDefaults returns the options that keep an OSD from overwriting its data when it starts, on machines and in pods.
//
// BlueStore logs a small write to a hard disk in its database first, and replays that log after every stop. If the database has meanwhile
// taken the write's space, the replay skips the record but does not delete it. A later start replays it over the data that is there by
// then (https://tracker.ceph.com/issues/68060), often in all copies alike. Ceph's fast shutdown leaves such records at every ordinary stop.
//
// Without a DB device, only writes of less than a block are logged, as on an SSD. A database on its own device takes that space only after
// a spillover, which admin.StopDeferredWrites handles. A running OSD accepts both options.
func DeferredWriteDefaults(hasDBDevice bool) []cephconf.Option {
	text := "osd fast shutdown = false\n"
	if !hasDBDevice {
		text += "bluestore prefer deferred size hdd = 0\n"
	}
	return cephconf.Parse(text)
}
