package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/bench/median"
)

// BenchmarkShares writes and reads a large file through each protocol and through a mount, in turns. The NFS client is a guest, whose
// network is slow, so its peer is the guest's own CephFS client.
func BenchmarkShares(b *testing.B) {
	const rounds, mib = 3, 128
	l := newLab(b, 1)
	nas := l.m(1)
	nas.up("--osds", "1", "--ceph-addr", nas.address, "--encrypt-network=false")
	nas.setSharePassword("add", "ann", sharePassword)
	nas.holdfast("share", "add", "smb", "--smb", "--write", "ann", "--size", "2GiB")
	nas.holdfast("volume", "create", "local", "--type", "cephfs", "--size", "2GiB")
	g := nas.bootGuest()
	g.mountAsPrinted(nas.holdfast("share", "add", "nfs", "--nfs", "--allow", labNetwork, "--size", "2GiB"))
	monitor := regexp.MustCompile(`v1:([\d.:]+)`).FindStringSubmatch(nas.ceph("mon", "dump"))[1]
	g.must("mount -i --mkdir -t ceph " + monitor + ":/ /mnt/kernel -o name=admin,secret=" + nas.ceph("auth", "get-key", "client.admin"))
	nas.must("truncate", "-s", fmt.Sprint(mib, "M"), "/run/large")
	write, read := fmt.Sprint("dd if=/dev/zero bs=1M conv=fsync count=", mib, " of=/mnt/"), "dd of=/dev/null bs=1M if=/mnt/"
	smb := func(commands string) {
		nas.must(nas.smb(nas.address, "smb", "ann").args("smbclient", "-t", "120", "-c", commands)...)
	}
	local := func(script string) { nas.must("sh", "-c", script) }
	inGuest := func(script string) { g.must("echo 3 > /proc/sys/vm/drop_caches; " + script) }
	speeds := map[string][]float64{}
	measure := func(name string, run func(string), script string) {
		started := time.Now()
		run(script)
		speeds[name] = append(speeds[name], mib/time.Since(started).Seconds())
	}
	for _, way := range []struct{ name, dd, smb string }{{"write", write, "put /run/large %d"}, {"read", read, "get %d /dev/null"}} {
		nas.mount("local", "") // with an empty cache; those of the servers are smaller than one file
		for i := range rounds {
			measure("smb-"+way.name, smb, fmt.Sprintf(way.smb, i))
			measure("peer-smb-"+way.name, local, fmt.Sprint(way.dd, "local/", i))
			measure("nfs-"+way.name, inGuest, fmt.Sprint(way.dd, "nfs/", i))
			measure("peer-nfs-"+way.name, inGuest, fmt.Sprint(way.dd, "kernel/", i))
		}
		nas.holdfast("volume", "umount", "local")
	}
	for _, name := range []string{"smb-write", "smb-read", "nfs-write", "nfs-read"} {
		b.ReportMetric(median.Of(speeds[name]), name+"-MiB/s")
		b.ReportMetric(median.Of(speeds[name])/median.Of(speeds["peer-"+name]), name+"/mount")
	}
}

// plainSamba is Samba with its defaults, apart from the encryption. The second share also stores each write before it confirms it.
const plainSamba = `[global]
smb ports = 4450
disable netbios = yes
server smb encrypt = required
load printers = no
private dir = /run/plain
lock directory = /run/plain
state directory = /run/plain
cache directory = /run/plain
pid directory = /run/plain
ncalrpc dir = /run/plain/ncalrpc
log file = /run/plain/log
[plain]
path = /mnt/local
read only = no
[synced]
path = /mnt/local
read only = no
sync always = yes
`

// BenchmarkSharesBesideSamba separates the cost of Holdfast's settings from that of Samba, which serves the mount that all are compared
// with. Each file is read once, after a new mount or after the other files have displaced it from the caches.
func BenchmarkSharesBesideSamba(b *testing.B) {
	const rounds, mib = 5, 128
	l := newLab(b, 1)
	nas := l.m(1)
	nas.up("--osds", "1", "--osd-size", "6GiB", "--ceph-addr", nas.address)
	nas.setSharePassword("add", "ann", sharePassword)
	nas.holdfast("share", "add", "smb", "--smb", "--write", "ann", "--size", "3GiB")
	nas.holdfast("volume", "create", "local", "--type", "cephfs", "--size", "3GiB")
	nas.must("sh", "-c", `mkdir /run/plain && printf %s "$0" > /run/plain/conf && truncate -s "$2"M /run/large &&
		printf '%s\n' "$1" "$1" | pdbedit --configfile=/run/plain/conf -a -t -u root`, plainSamba, sharePassword, fmt.Sprint(mib))
	nas.start("", "sh", "-c", "exec smbd --foreground --no-process-group --configfile=/run/plain/conf < /dev/null") // it exits at a pipe's end
	nas.awaitShell("ss -Hltn sport = :4450 | grep -q .")
	clients := map[string][]string{"holdfast": nas.smb(nas.address, "smb", "ann").args("smbclient", "-t", "120", "-c")}
	for _, name := range []string{"plain", "synced"} {
		clients[name] = nas.smb(nas.address, name, "root").args("smbclient", "-p", "4450", "-t", "120", "-c")
	}
	for _, way := range []struct{ name, dd, smb string }{
		{"write", "dd if=/run/large bs=1M conv=fsync of=/mnt/local/%s", "put /run/large %s"},
		{"read", "dd of=/dev/null bs=1M if=/mnt/local/%s", "get %s /dev/null"},
	} {
		nas.mount("local", "")
		seconds := map[string][]float64{}
		for i := range rounds {
			for _, name := range []string{"mount", "plain", "synced", "holdfast"} {
				file := fmt.Sprint(name, i)
				args := append(slices.Clone(clients[name]), fmt.Sprintf(way.smb, file))
				if name == "mount" {
					args = strings.Fields(fmt.Sprintf(way.dd, file))
				}
				started := time.Now()
				nas.must(args...)
				seconds[name] = append(seconds[name], time.Since(started).Seconds())
			}
		}
		b.ReportMetric(mib/median.Of(seconds["mount"]), "mount-"+way.name+"-MiB/s")
		for name := range clients {
			b.ReportMetric(median.Of(seconds["mount"])/median.Of(seconds[name]), name+"-"+way.name+"/mount")
		}
		nas.awaitShell("holdfast volume umount local") // smbd leaves the mount a moment after its client
	}
}
