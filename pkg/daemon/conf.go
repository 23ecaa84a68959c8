package daemon

import "strings"

// scale has the parts of ceph.conf that depend on whether a network is between the daemons.
type scale struct{ global, mon, mds, osd, client string }

func (s scale) template() string {
	return strings.NewReplacer(
		"{global}", s.global, "{mon}", s.mon, "{mds}", s.mds, "{osd}", s.osd, "{client}", s.client,
	).Replace(confTemplate)
}

var oneMachine = scale{
	global: `mon initial members = {ids}
osd pool default size = {size}
osd pool default min size = {minsize}
# one OSD can only store one copy; status reports that, instead of a permanent health warning
mon allow pool size one = {sizeone}
# a daemon that died is noticed in 5 s instead of 20; one machine has no network delays
osd heartbeat grace = 5
# a share of the grace: heartbeats still count as slow at one second, as with Ceph's defaults
mon warn on slow ping ratio = 0.2
mds beacon grace = 8
`,
	mon: `# elections on one machine do not need the default 5 s
mon lease = 2
mon election timeout = 2
`,
	mds: `# a restarted MDS waits for its previous clients; on one machine the surviving clients are
# back within a second, and those that died with it are not worth the default's 45 s
mds reconnect timeout = 10
`,
}

// With Ceph's default timeouts, the loss of the machine with the leading monitor, the manager and the MDS pauses CephFS for two minutes.
var severalMachines = scale{
	global: `osd pool default size = {size}
osd pool default min size = {minsize}
# a cluster may shrink to one OSD; status reports a single copy, instead of a permanent health warning
mon allow pool size one = true
# a dead machine is noticed in about 10 s
osd heartbeat grace = 10
# a share of the grace: heartbeats still count as slow at one second, as with Ceph's defaults
mon warn on slow ping ratio = 0.1
mds beacon grace = 10
mds beacon mon down grace = 10
mgr tick period = 1
mon mgr beacon grace = 12
mon client ping interval = 3
mon client ping timeout = 9
mon client hunt interval = 1
mon client hunt interval max multiple = 4
`,
	mon: `mon lease = 3
mon election timeout = 3
`,
	mds: `# how long a new active MDS waits for the clients that died with its predecessor's machine; it then evicts
# all others, and a kernel client that was connected to that machine's monitor notices the failure only after 30 to 40 s
mds reconnect timeout = 30
`,
	osd: `# a new OSD gets its weight by a plan, so that a single copy is not spread over more machines
osd crush initial weight = 0
`,
	client: `# a client whose monitor exits during the handshake tries another one only after this timeout; the default is 300 s
client mount timeout = ` + connectSeconds + "\n",
}

// confTemplate is ceph.conf for the daemons of `holdfast up`. It aims for low memory use (0.6 GB in total), a fast start (HEALTH_OK in
// about ten seconds on two cores), fast detection of dead daemons, and clients that never hang forever.
const confTemplate = `# Written by holdfast on every start: changes here are lost.
# To add your own settings: ceph --conf {dir}/ceph.conf config set ...
[global]
fsid = {fsid}
mon host = {hosts}
public addr = {addr}
cluster addr = {addr}
# a separate port range, so that several clusters can run on one machine
ms bind port min = {low}
ms bind port max = {high}
auth cluster required = cephx
auth service required = cephx
auth client required = cephx
keyring = {dir}/keys/$name.keyring
run dir = {dir}/run
admin socket = {dir}/run/$name.asok
log file = {dir}/log/$name.log
log flush on exit = true
crash dir = {dir}/crash
# one machine: the OSD is the failure domain
osd crush chooseleaf type = 0
{global}# few PGs: each costs memory and peering time; each pool's PG count is set at creation
osd pool default pg num = 8
osd pool default pgp num = 8
osd pool default pg autoscale mode = off
mon max pg per osd = 1000
mon warn on pool no redundancy = false
# CVE-2021-20288: every client here supports secure global ID reclaim
auth allow insecure global id reclaim = false
osd heartbeat interval = 1
mon osd adjust heartbeat grace = false
mon osd min down reporters = 1
mon osd down out interval = 600
# the defaults batch map changes for up to a second and tick every five: start-up is a chain of such waits
mon tick interval = 1
paxos propose interval = 0.1
paxos min wait = 0.01
mgr stats period = 1
mgr mon bytes = 8388608
mds beacon interval = 1
osd mon report interval = 1
# no SMART queries: file-backed OSDs have no SMART data
device failure prediction mode = none
` + quietAll + `
[mon]
# the optional modules cost a second each at start; volumes, status and crash are always on
mgr initial modules = iostat
mon data = {dir}/$name
# the store is small, and holdfast monitors the host's free space
mon data avail warn = 2
mon data avail crit = 1
mon cluster log file = {dir}/log/cluster.log
mon memory autotune = false
{mon}mon rocksdb options = write_buffer_size=16777216,compression=kNoCompression,level_compaction_dynamic_level_bytes=true
` + quietMon + `
[mgr]
mgr data = {dir}/$name
` + quietMgr + `
[mds]
mds data = {dir}/$name
mds cache memory limit = 134217728
# removal and cloning of subvolumes advance by ticks: 10 s for an empty clone at the default 5 s
mds tick interval = 0.2
{mds}
[osd]
osd data = {dir}/$name
osd objectstore = bluestore
crush location = root=default host={node}
{osd}bluestore block create = true
bluestore block size = {osdbytes}
# autotuning cannot go below 896 MiB: off, with a fixed small cache
osd memory target = 939524096
bluestore cache autotune = false
bluestore cache size = 67108864
bluestore rocksdb options = compression=kNoCompression,max_write_buffer_number=4,min_write_buffer_number_to_merge=1,recycle_log_file_num=2,write_buffer_size=4194304,max_background_jobs=2,level0_file_num_compaction_trigger=4,max_bytes_for_level_base=16777216
bluestore throttle bytes = 16777216
bluefs buffered io = true
# fewer threads: several OSDs share the cores
osd op num shards = 2
osd op num threads per shard = 1
# the scheduler that Ceph 17 and newer would use measures the speed of each OSD at its first start, and ignores the limits below
osd op queue = wpq
# small disks recover quickly and need no sleeps between operations
osd max backfills = 4
osd recovery max active = 8
osd recovery sleep = 0
osd recovery sleep hdd = 0
osd recovery sleep ssd = 0
osd delete sleep = 0
# the load average of a busy small machine would postpone scrubs indefinitely
osd scrub load threshold = 99
# short PG logs save memory
osd min pg log entries = 50
osd max pg log entries = 100
osd class load list = *
osd class default list = *

[client]
# no socket, no log file of each client in the cluster's directory
admin socket =
log file =
rbd cache = true
client quota = true
# a full or dead cluster gives EIO, not a process in D state: a mount that hangs blocks every sync on the machine
# (rados mon op timeout stays unset: in the tools of 16.2, a manager's response after that timeout writes to freed memory)
rados osd op timeout = 15
# a request that is waiting for a hung OSD makes the client fetch a new OSD map; the defaults take up to 15 s
objecter timeout = 2
objecter tick interval = 2
{client}`

// These settings keep an idle cluster from writing to disk, whether it runs on one machine or in pods. By default, the manager logs its
// statistics to the cluster log at each tick, and each log entry is a commit to the monitors' store. `clog to monitors` must be the same
// for all channels of a daemon. If only the audit channel is disabled, a Ceph 16 monitor fails an assertion in LogClient.
const (
	quietMon = `# commands that only read are in the monitor's own log; Ceph 19 renamed the option
mon cluster log file level = info
mon cluster log level = info
# RocksDB compacts as needed; a compaction after each trim rewrites the store every few minutes
mon compact on trim = false
`
	quietMgr = `# statistics and commands are in the manager's own log
clog to monitors = false
# warnings of the modules, without their progress lines
debug mgr = 1/5
`
	quietAll = `# no tables of RocksDB's statistics every ten minutes; a crash still logs them from memory
debug rocksdb = 1/5
`
)

// gatewayTemplate is the ceph.conf section for the S3 gateway.
const gatewayTemplate = `
[{entity}]
rgw data = {dir}/{name}
# S3 and the admin API for creating users: no Swift, no websites
rgw enable apis = s3, admin
admin socket = {dir}/run/{name}.asok
log file = {dir}/log/{name}.log
# do not log each request
debug rgw = 0
# rgw thread pool size keeps its default of 512: each write that waits for space occupies a thread, and reads need one too
`
