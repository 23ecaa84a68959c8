package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
)

// An index has a header, and then an indexEntry for each regular file of a backup. Only the next backup reads it.
const (
	indexHeader    = "holdfast index 1\n"
	indexEntrySize = 16
)

// indexEntry has two hashes of a file.
type indexEntry struct {
	key   uint64 // of the path, the size and the times
	place uint64 // of the inode number and the extents
}

func hashOf(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}

func appendNumbers[N int64 | uint64](data []byte, numbers ...N) []byte {
	for _, n := range numbers {
		data = binary.BigEndian.AppendUint64(data, uint64(n))
	}
	return data
}

// keyOf covers only what restic compares too, so restic reads a file with a new key without being told.
func keyOf(name string, stat *unix.Stat_t) uint64 {
	modified, modifiedNanos := stat.Mtim.Unix()
	changed, changedNanos := stat.Ctim.Unix()
	return hashOf(appendNumbers([]byte(name), stat.Size, modified, modifiedNanos, changed, changedNanos))
}

// index is sorted by the keys.
type index []indexEntry

func (x index) find(key uint64) (indexEntry, bool) {
	i, found := slices.BinarySearchFunc(x, key, func(e indexEntry, key uint64) int { return cmp.Compare(e.key, key) })
	if !found {
		return indexEntry{}, false
	}
	return x[i], true
}

func parseIndex(data []byte) (index, error) {
	data, known := bytes.CutPrefix(data, []byte(indexHeader))
	if !known || len(data)%indexEntrySize != 0 {
		return nil, errors.New("it has an unknown format")
	}
	x := make(index, 0, len(data)/indexEntrySize)
	for entry := range slices.Chunk(data, indexEntrySize) {
		x = append(x, indexEntry{binary.BigEndian.Uint64(entry), binary.BigEndian.Uint64(entry[8:])})
	}
	slices.SortFunc(x, func(a, b indexEntry) int { return cmp.Compare(a.key, b.key) })
	return x, nil
}

func loadIndex(ctx context.Context, repo restic.Repository, b Backup) (index, error) {
	var data bytes.Buffer
	if err := repo.Dump(ctx, b.ID, "/"+IndexFile, &data); err != nil {
		return nil, err
	}
	return parseIndex(data.Bytes())
}

// indexWriter writes the entries in the order of their paths, so that restic finds most of an index in the repository already.
type indexWriter struct {
	file   *os.File
	buffer *bufio.Writer // keeps its first error for close
}

func createIndex(name string) (*indexWriter, error) {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	w := &indexWriter{file, bufio.NewWriter(file)}
	_, _ = w.buffer.WriteString(indexHeader)
	return w, nil
}

func (w *indexWriter) add(e indexEntry) {
	_, _ = w.buffer.Write(appendNumbers(w.buffer.AvailableBuffer(), e.key, e.place))
}

func (w *indexWriter) close() error { return errors.Join(w.buffer.Flush(), w.file.Close()) }
