package config

import (
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
)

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
` + confLines(heartbeats),
	mon: `# elections on one machine do not need the default 5 s
mon lease = 2
mon election timeout = 2
`,
	mds: `# a restarted MDS waits for its previous clients; on one machine the surviving clients are
# back within a second, and those that died with it are not worth the default's 45 s
mds reconnect timeout = 10
`,
}

var severalMachines = scale{
	global: `osd pool default size = {size}
osd pool default min size = {minsize}
# a cluster may shrink to one OSD; status reports a single copy, instead of a permanent health warning
mon allow pool size one = true
` + confLines(FailoverOptions()),
	osd: `# a new OSD gets its weight by a plan, so that a single copy is not spread over more machines
osd crush initial weight = 0
`,
	client: `# a client whose monitor exits during the handshake tries another one only after this timeout; the default is 300 s
client mount timeout = ` + connectSeconds + "\n",
}

// confTemplate is ceph.conf for the daemons of `holdfast up`. It overrides `ceph config set`, so it has only what Holdfast needs:
// addresses, paths, security, and the timeouts on which the status and failovers rely. The rest is in pkg/ceph/sizing.
const confTemplate = `# Written by holdfast on every start: changes here are lost.
# Holdfast needs these options. To change any other: holdfast ceph -- config set WHO NAME VALUE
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
{global}# CVE-2021-20288: every client here supports secure global ID reclaim
auth allow insecure global id reclaim = false
mon osd min down reporters = 1

[mon]
# the optional modules cost a second each at start; volumes, status and crash are always on
mgr initial modules = iostat
mon data = {dir}/$name
# the store is small, and holdfast monitors the host's free space; the tools of a rescue check this limit too
mon data avail warn = 2
mon data avail crit = 1
mon cluster log file = {dir}/log/cluster.log
` + cephconf.QuietClusterLog + `{mon}# a monitor opens its store before it can read the settings in it
mon rocksdb options = write_buffer_size=16777216,compression=kNoCompression,level_compaction_dynamic_level_bytes=true

[mgr]
mgr data = {dir}/$name

[mds]
mds data = {dir}/$name
{mds}
[osd]
osd data = {dir}/$name
osd objectstore = bluestore
crush location = root=default host={node}
{osd}bluestore block create = true
bluestore block size = {osdbytes}

[client]
# no socket, no log file of each client in the cluster's directory
admin socket =
log file =
# a request that is waiting for a hung OSD makes the client fetch a new OSD map; the defaults take up to 15 s
objecter timeout = 2
objecter tick interval = 2
{client}`

// gatewayTemplate is the ceph.conf section for the S3 gateway.
const gatewayTemplate = `
[{entity}]
rgw data = {dir}/{name}
# S3 and the admin API for creating users: no Swift, no websites
rgw enable apis = s3, admin
admin socket = {dir}/run/{name}.asok
log file = {dir}/log/{name}.log
# request logs would contain the keys of restored S3 users
debug rgw = 0/0
debug rgw access = 0/0
# rgw thread pool size keeps its default of 512: each write that waits for space occupies a thread, and reads need one too
`
