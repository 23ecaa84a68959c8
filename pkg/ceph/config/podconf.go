package config

import (
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
)

// Ports of monitors that have an address of their own.
const (
	MonPortV2 = 3300
	MonPortV1 = 6789
)

// PodDir is the directory of a daemon that has a container of its own.
const PodDir = "/ceph"

// PodKeyring is the path at which a daemon's container mounts the keyring from the daemon's Secret. A monitor's keyring contains the keys
// of all of the cluster's initial entities.
const PodKeyring = "/etc/holdfast/keys/keyring"

// PodAdminEnvironment returns the environment variables, as name and value pairs, that make ceph, rbd and rados run as the administrator in
// a monitor's container.
func PodAdminEnvironment() [][2]string {
	return [][2]string{{"CEPH_CONF", Paths{Dir: PodDir}.Conf()}, {"CEPH_KEYRING", PodKeyring}}
}

// PodConf renders ceph.conf for a daemon with its own container, address and data directory. The file contains only the settings needed to
// find the other daemons. Everything else is in the monitors' central configuration, which can change without a restart.
func (c Config) PodConf() string {
	var ids []string
	for _, m := range c.Monitors {
		ids = append(ids, m.Ref.ID)
	}
	secure := ""
	if c.Msgr2Only || c.Encrypted {
		secure = "ms bind msgr1 = false\n"
	}
	if c.Encrypted {
		secure += secureModeConf
	}
	if len(c.Monitors) > 0 && strings.Contains(c.Monitors[0].Address, ":") {
		secure += "ms bind ipv6 = true\nms bind ipv4 = false\n" // otherwise Ceph binds to IPv4 even if it is given an IPv6 address
	}
	gateway := ""
	if g := c.Gateway; g != (Ref{}) {
		gateway = strings.NewReplacer("{entity}", g.Entity(), "{name}", g.Name()).Replace(podGateway)
	}
	return strings.NewReplacer(
		"{secure}", secure,
		"{fsid}", c.FSID,
		"{dir}", c.Paths.Dir,
		"{hosts}", strings.Join(c.MonitorAddresses(), ","),
		"{ids}", strings.Join(ids, ","),
		"{addr}", c.Address,
		"{node}", c.NodeName,
	).Replace(podTemplate + gateway)
}

// podGateway is the ceph.conf section for an S3 gateway.
const podGateway = `
[{entity}]
rgw data = {dir}/{name}
admin socket = {dir}/run/{name}.asok
rgw enable apis = s3, admin
# request logs would contain the keys that administrators supply for S3 users
debug rgw = 0/0
debug rgw access = 0/0
`

// secureModeConf makes daemons and their clients refuse unencrypted connections.
const secureModeConf = `ms cluster mode = secure
ms service mode = secure
ms client mode = secure
ms mon cluster mode = secure
ms mon service mode = secure
ms mon client mode = secure
`

const podTemplate = `[global]
fsid = {fsid}
mon host = {hosts}
mon initial members = {ids}
auth cluster required = cephx
auth service required = cephx
auth client required = cephx
auth allow insecure global id reclaim = false
keyring = {dir}/keys/$name.keyring
run dir = {dir}/run
admin socket = {dir}/run/$name.asok
crash dir = {dir}/crash
# stderr goes to the container's log
log to file = false
log to stderr = true
err to stderr = true
` + cephconf.QuietAll + `{secure}
[client.admin]
# for ceph, rbd and rados in a monitor's container: several can run at once, and they give up without a quorum
admin socket =
log to stderr = false
client mount timeout = 30

[mon]
mon data = {dir}/$name
mon cluster log to file = false
mon cluster log to stderr = true
mgr initial modules = iostat
# After a power failure, a monitor returns with a new pod address, so nothing resets the connections to its old one. The other monitors
# reject it as stale until they have closed those connections, which by default takes 15 minutes.
ms connection idle timeout = 60
` + cephconf.QuietClusterLog + cephconf.QuietMon + `
[mgr]
mgr data = {dir}/$name
# not the address that a monitor behind a Service sees
public addr = {addr}
` + cephconf.QuietMgr + `
[mds]
mds data = {dir}/$name
public addr = {addr}

[osd]
osd data = {dir}/$name
osd objectstore = bluestore
crush location = root=default host={node}
`
