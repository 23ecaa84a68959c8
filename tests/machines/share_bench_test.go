package machines

import (
	"fmt"
	"regexp"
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
	nas.up("--osds", "1", "--ceph-addr", nas.address)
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
