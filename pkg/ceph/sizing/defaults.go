package sizing

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
)

// Every option in this file must exist in all supported releases, because a daemon refuses to start with an unknown one. No value may
// contain a space.

// The reasons for these settings hold on any hardware.
const (
	everyDaemon = cephconf.QuietAll + `# a pool's number of PGs changes by a plan, because that moves data
osd pool default pg autoscale mode = off
# the PGs of a lost disk gather on the few others, and a PG above the limit does not become active
mon max pg per osd = 1000
# status reports a single copy, and the next step
mon warn on pool no redundancy = false
`
	everyMon = cephconf.QuietMon + `# a start and a failover are chains of map changes, and the defaults delay each by up to a second
paxos propose interval = 0.1
paxos min wait = 0.01
# the store is small, and its cache would grow to 2 GiB
mon memory autotune = false
`
	everyMgr = cephconf.QuietMgr + `# status and plans wait for the statistics of PGs
mgr stats period = 1
`
	everyMDS = `# removal and cloning of subvolumes advance by ticks: 10 s for an empty clone at the default 5 s
mds tick interval = 0.2
`
	everyOSD = `# a failed peer is reported without a delay of up to 5 s
osd mon report interval = 1
# mClock, the default since Ceph 17, ignores the limits for recovery that users set. It also relies on one measurement of the disk, which an
# existing OSD would make during the restart of an upgrade
osd op queue = wpq
`
)

// These settings give a cluster in files a low memory use (0.6 GB in total) and a fast start.
const (
	demoDaemon = `# each PG costs memory and peering time
osd pool default pg num = 8
osd pool default pgp num = 8
mgr mon bytes = 8388608
`
	smallCaches = `bluestore cache autotune = false
bluestore cache size = 67108864
bluestore throttle bytes = 16777216
osd op num shards = 2
osd op num threads per shard = 1
`
	smallWriteBuffers = "bluestore rocksdb options = compression=kNoCompression,max_write_buffer_number=4," +
		"min_write_buffer_number_to_merge=1,recycle_log_file_num=2,write_buffer_size=4194304,max_background_jobs=2," +
		"level0_file_num_compaction_trigger=4,max_bytes_for_level_base=16777216," +
		"max_total_wal_size=67108864\n" // without it, the log may grow to four times the buffers of all 12 column families
	// shortPGLogs save memory, but an OSD that has missed more writes needs a backfill.
	shortPGLogs = `osd min pg log entries = 50
osd max pg log entries = 100
`
	// fewerPGLogEntries is a third of Ceph's budget for all PGs of an OSD, which takes some hundred MiB.
	fewerPGLogEntries = "osd target pg log entries per osd = 100000\n"
	osdInFile         = `# small OSDs recover quickly and need no sleeps between operations
osd max backfills = 4
osd recovery max active = 8
osd recovery sleep hdd = 0
# the load average of a busy small machine would postpone scrubs
osd scrub load threshold = 99
`
)

// Ceph's default write buffers may take 1 GiB of memory, which shrinking the caches does not give back. On a small device, their log
// could also fill the space that a full OSD has left.
const (
	minMemoryForWriteBuffers = 2 * storage.GiB
	minDataForWriteBuffers   = 32 * storage.GiB
	minDBForWriteBuffers     = 4 * storage.GiB
)

// fitsWriteBuffers reports whether an OSD stays within its share with Ceph's write buffers. Without tcmalloc, Ceph cannot measure its
// memory, and keeps the caches at their maximum (PriorityCache.cc), so the buffers come on top of the target.
func (m Machine) fitsWriteBuffers() bool {
	return !m.LacksTcmalloc || m.Memory.perOSD()/5*4 >= m.Memory.Cache(config.OSD)+storage.GiB
}

// Defaults returns the options in which a daemon differs from Ceph's defaults, apart from ceph.conf.
func (m Machine) Defaults(r config.Ref) []cephconf.Option {
	text := everyDaemon + map[config.Kind]string{config.Mon: everyMon, config.Mgr: everyMgr, config.MDS: everyMDS}[r.Kind]
	if m.isDemo() {
		text += demoDaemon
	}
	if r.Kind == config.OSD {
		text += m.osdDefaults(r)
	}
	if option := CacheOption(r.Kind); option != "" {
		text += fmt.Sprintf("%s = %d\n", option, m.Cache(r))
	}
	options := cephconf.Parse(text)
	if r.Kind == config.OSD {
		options = append(options, DeferredWriteDefaults(m.Disks[r].DB > 0)...)
	}
	return options
}

func (m Machine) osdDefaults(r config.Ref) string {
	text := everyOSD
	disk, isOnDisk := m.Disks[r]
	if !isOnDisk {
		text += osdInFile
	}
	hasSpace := disk.DB >= minDBForWriteBuffers || disk.DB == 0 && disk.Data >= minDataForWriteBuffers
	if !isOnDisk || m.Memory.IsLow() {
		text += smallCaches + smallWriteBuffers
	} else if !hasSpace || m.Cache(r) < minMemoryForWriteBuffers || !m.fitsWriteBuffers() {
		text += smallWriteBuffers
	}
	// A PG's primary trims the logs of all copies, so an OSD in a file needs long logs if another OSD is on a disk.
	if m.isDemo() || !m.IsMember && m.Memory.IsLow() {
		text += shortPGLogs
	} else if isOnDisk && m.Memory.IsLow() {
		text += fewerPGLogEntries
	}
	return text
}
