package daemon

import (
	"context"
	"encoding/binary"
	"strconv"
	"time"
)

// An OSD identifies a write by its sender and a sequence number (osd_reqid_t), and remembers the last 3,000 writes of each PG in the PGLog.
// If it has seen a write before, it acknowledges the write without applying it. A client is identified by its global ID, and an MDS by its
// rank and the epoch of the file system map. When a monitor database is rebuilt from the OSDs, the counters for global IDs and epochs both
// restart, so new writes could be mistaken for old ones.

const (
	// counterOrigin is 2020-01-01 as a Unix time. Until 2088, the number of seconds since then fits into the 31 bits of an MDS's
	// incarnation.
	counterOrigin = 1577836800
	// globalIDsPerSecond is an upper bound on the rate at which a cluster uses global IDs. A monitor reserves 10,000 IDs at each start, and
	// a client uses one.
	globalIDsPerSecond = 1000
)

// raiseCounters derives both counters from the current time, which makes them higher than the values used by the lost monitors and by
// earlier rebuilds.
func (s OfflineStore) raiseCounters(ctx context.Context, now time.Time) error {
	seconds := uint64(max(now.Unix()-counterOrigin, 1<<24))
	auth, err := s.lastVersion(ctx, "auth")
	if err != nil {
		return err
	}
	number := func(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }
	for _, entry := range []struct {
		prefix, key string
		value       []byte
	}{
		{"auth", strconv.FormatUint(auth+1, 10), maxGlobalID(seconds * globalIDsPerSecond)},
		{"auth", paxosLast, number(auth + 1)},
		{"mdsmap", strconv.FormatUint(seconds, 10), emptyFSMap(uint32(seconds))},
		{"mdsmap", "first_committed", number(seconds)},
		{"mdsmap", paxosLast, number(seconds)},
	} {
		if err := s.set(ctx, entry.prefix, entry.key, entry.value); err != nil {
			return err
		}
	}
	return nil
}

// maxGlobalID encodes a version of the auth service with one AuthMonitor::Incremental of the type GLOBAL_ID (src/mon/AuthMonitor.h).
func maxGlobalID(id uint64) []byte {
	header := []byte{
		1,                 // version of the list
		2, 2, 12, 0, 0, 0, // version, oldest compatible version and length of the Incremental
		0, 0, 0, 0, // GLOBAL_ID
	}
	return binary.LittleEndian.AppendUint64(header, id)
}

// emptyFSMap encodes version 7 of FSMap, which Ceph 16 to 20 read, with the values of a new cluster (src/mds/FSMap.cc).
func emptyFSMap(epoch uint32) []byte {
	le := binary.LittleEndian
	features := []struct {
		id   uint64
		name string
	}{
		{1, "base v0.20"}, {2, "client writeable ranges"}, {3, "default file layouts on dirs"}, {4, "dir inode in separate object"},
		{5, "mds uses versioned encoding"}, {6, "dirfrag is stored in omap"}, {8, "no anchor table"}, {9, "file layout v2"},
		{10, "snaprealm v2"},
	}
	var mask uint64
	names := le.AppendUint32(nil, uint32(len(features)))
	for _, f := range features {
		mask |= 1 << f.id
		names = append(le.AppendUint32(le.AppendUint64(names, f.id), uint32(len(f.name))), f.name...)
	}
	body := le.AppendUint32(nil, epoch)
	body = le.AppendUint64(body, 1)                      // next_filesystem_id
	body = le.AppendUint32(body, 0xffffffff)             // legacy_client_fscid: none
	body = append(body, make([]byte, 2*12)...)           // no compat and ro_compat features
	body = append(le.AppendUint64(body, mask), names...) // incompat features
	body = append(body, 1)                               // enable_multiple
	body = append(body, make([]byte, 4*4)...)            // no file systems, roles, standby daemons and standby epochs
	body = append(body, 1)                               // ever_enabled_multiple

	return append(le.AppendUint32([]byte{7, 6}, uint32(len(body))), body...)
}
