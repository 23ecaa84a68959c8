package backingfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// BlueStore aborts when it has no space left, and needs space to start again. Only its output shows that cause, so the progress of the
// remedy is recorded in the same file.
const (
	enlargedLine = "holdfast: the OSD had no space left, so its file was enlarged\n"
	expandedLine = "holdfast: BlueStore uses the enlarged file\n"
	// outputTail is longer than the dump of recent events that follows an abort.
	outputTail = 8 << 20
)

// EnlargeIfExhausted gives a stopped OSD in a file an eighth more space if it has aborted for lack of space. The OSD then is below the
// limit at which space can no longer be freed, and usually above the full ratio. output is the OSD's standard error, opened for reading and
// appending. An interrupted call is continued by the next one.
func EnlargeIfExhausted(ctx context.Context, run command.Runner, paths config.Paths, id int, output *os.File) (enlarged bool, _ error) {
	file, err := os.Lstat(paths.Block(id))
	if err != nil || !file.Mode().IsRegular() {
		return false, nil //nolint:nilerr // the start reports a missing file
	}
	tail, err := readTail(output)
	if err != nil {
		return false, fmt.Errorf("read the output of osd.%d: %w", id, err)
	}
	last := func(text string) int { return bytes.LastIndex(tail, []byte(text)) }
	aborted := max(last("bluefs enospc"), last("ENOSPC from bluestore"))
	if max(aborted, last(enlargedLine)) <= last(expandedLine) {
		return false, nil
	}
	if last(enlargedLine) <= last(expandedLine) {
		if err := enlarge(paths.Block(id), storage.Bytes(file.Size())); err != nil {
			return false, err
		}
		if _, err := output.WriteString(enlargedLine); err != nil {
			return false, err
		}
	}
	if _, err := run.Run(ctx, sizing.ExpandStoreCommand(paths, id)); err != nil {
		return false, err
	}
	_, err = output.WriteString(expandedLine)
	return true, err
}

func readTail(file *os.File) ([]byte, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(file, max(0, info.Size()-outputTail), outputTail))
}

func enlarge(path string, size storage.Bytes) error {
	more := size / 8 / storage.MiB * storage.MiB
	free, err := filesystem.FreeSpace(path)
	if err != nil {
		return err
	}
	if free < 2*more {
		return fault.New(fault.Exhausted, "%s must grow by %s, but its file system has only %s left: free up space there", path, more, free)
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(int64(size+more)), file.Sync(), file.Close())
}
