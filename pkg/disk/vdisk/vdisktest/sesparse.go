package vdisktest

import (
	"encoding/binary"
	"maps"
	"slices"
)

// SESparse returns an seSparse extent of size bytes with the given grains of 4 KiB, by their numbers. An empty grain is marked as zeros.
// The first `unused` grains of the file stay free.
func SESparse(size int64, grains map[int64][]byte, unused int64) []byte {
	const sector, table, entries, directoryAt = 512, 32 << 10, 4096, 4 * 512
	count := (size + entries*4096 - 1) / (entries * 4096)
	tablesAt := directoryAt + (8*count+sector-1)/sector*sector
	grainsAt := tablesAt + count*table
	file := make([]byte, grainsAt+unused*4096)
	put := func(at, value int64) { binary.LittleEndian.PutUint64(file[at:], uint64(value)) }
	for at, value := range map[int64]int64{
		0: 0xcafebabe, 8: 0x200000001, 16: size / sector, 24: 8, 32: 64, 80: 1, 88: 1, 128: directoryAt / sector,
		136: (tablesAt - directoryAt) / sector, 144: tablesAt / sector, 152: count * table / sector, 192: grainsAt / sector, sector: 0xcafecafe,
	} {
		put(at, value)
	}
	for _, number := range slices.Sorted(maps.Keys(grains)) {
		slot := count - 1 - number/entries // the tables are in reverse order
		put(directoryAt+number/entries*8, 0x10000000<<32|slot)
		entry := (1 + number%2) << 60 // unmapped or zero
		if index := (int64(len(file)) - grainsAt) / 4096; len(grains[number]) > 0 {
			entry, file = 3<<60|index&0xfff<<48|index>>12, append(file, grains[number]...)
		}
		put(tablesAt+slot*table+number%entries*8, entry)
	}
	return file
}
