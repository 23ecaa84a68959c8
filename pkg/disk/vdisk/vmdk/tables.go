package vmdk

import (
	"encoding/binary"
	"io"
	"sync"
)

// tables reads grain tables on demand and caches only some of them, because all tables of a 2 TiB disk would take 128 MiB. It is safe for
// concurrent use.
type tables struct {
	file    io.ReaderAt
	entries int // the number of entries in a table

	mu    sync.Mutex
	cache map[uint32][]uint32 // by sector
}

// maxCachedTables is how many tables are kept: with 512 entries each, half a MiB.
const maxCachedTables = 256

// at returns the table that begins at a sector of the file.
func (t *tables) at(sector uint32) ([]uint32, error) {
	t.mu.Lock()
	table, ok := t.cache[sector]
	t.mu.Unlock()
	if ok {
		return table, nil
	}
	table, err := readTable(t.file, int64(sector)*SectorSize, t.entries, "a grain table")
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.cache) >= maxCachedTables || t.cache == nil {
		t.cache = make(map[uint32][]uint32, maxCachedTables) // reads are mostly sequential, so old tables are not needed again
	}
	t.cache[sector] = table
	return table, nil
}

func readTable(file io.ReaderAt, off int64, entries int, what string) ([]uint32, error) {
	raw, err := readAll(file, off, 4*int64(entries), what)
	if err != nil {
		return nil, err
	}
	table := make([]uint32, entries)
	for n := range table {
		table[n] = binary.LittleEndian.Uint32(raw[4*n:])
	}
	return table, nil
}
