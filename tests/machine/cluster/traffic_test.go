package cluster

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// readCounters decodes the OSD's performance counters from its socket. The program ceph would cost more than most commands.
func readCounters(path string, counters any) error {
	socket, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return err
	}
	defer socket.Close()
	var length uint32
	_, err = io.WriteString(socket, `{"prefix": "perf dump", "logger": "osd"}`+"\x00")
	return cmp.Or(err, socket.SetDeadline(time.Now().Add(5*time.Second)), binary.Read(socket, binary.BigEndian, &length),
		json.NewDecoder(socket).Decode(counters))
}

// countTraffic returns a function that ends the count, and returns the bytes that all OSDs have sent for recovery and backfill meanwhile.
// It polls, because an OSD may be removed before the end.
func (l *lab) countTraffic() (end func() storage.Bytes) {
	last, total := map[string]storage.Bytes{}, storage.Bytes(0)
	poll := func() {
		for _, m := range l.machines {
			sockets, _ := filepath.Glob(m.path(m.dir + "/run/osd.*.asok"))
			for _, socket := range sockets {
				var counters struct {
					OSD struct {
						Sent storage.Bytes `json:"push_out_bytes"`
					} `json:"osd"`
				}
				if readCounters(socket, &counters) == nil { // otherwise it is starting or stopping
					total, last[socket] = total+max(0, counters.OSD.Sent-last[socket]), counters.OSD.Sent
				}
			}
		}
	}
	poll()
	total = 0
	stop := make(chan struct{})
	var polling sync.WaitGroup
	polling.Go(func() {
		for ticks := time.Tick(time.Second); ; poll() {
			select {
			case <-stop:
				poll()
				return
			case <-ticks:
			}
		}
	})
	halt := sync.OnceFunc(func() { close(stop); polling.Wait() })
	l.t.Cleanup(halt)
	return func() storage.Bytes { halt(); return total }
}

// fill writes objects of 256 KiB to the pool for RBD volumes, and waits until the manager has counted them.
func (m *machine) fill(size storage.Bytes) {
	m.lab.t.Helper()
	const object = 256 * storage.KiB
	m.must("rados", "--conf", m.dir+"/ceph.conf", "-p", "rbd", "bench", "600", "write", "-b", fmt.Sprint(int64(object)),
		"--max-objects", fmt.Sprint(int64(size/object)), "--no-cleanup")
	m.lab.eventually(settleLimit, "the data is counted", func() (bool, string) {
		pools := m.status().Pools
		return slices.ContainsFunc(pools, func(p statusapi.Pool) bool { return p.Stored >= int64(size)*99/100 }), fmt.Sprint(pools)
	})
}
