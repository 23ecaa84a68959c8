package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

// A volume has blocks that are overwritten in place, names that are replaced by renames, and files that are written once, half of them by a
// rename. A raw volume has only the blocks. Each contains one record.
const (
	// Half of the overwrites go to hotBlocks of the blocks. The others keep their values long enough for a later read to notice a loss.
	loadBlocks, hotBlocks = 256, 8
	loadNames             = 4
	blocksFile            = "blocks"
	// rawStride spreads the blocks of a raw volume over several of Ceph's objects.
	rawStride    = 120 << 10
	loadInterval = 400 * time.Millisecond

	patternWrite, patternOverwrite, patternRename = "write", "overwrite", "rename"
)

// loadSpec describes the work of a writer's process.
type loadSpec struct {
	History model.History `json:"history"`
	Started time.Duration `json:"started"` // the origin of the history's times
	Event   model.Event   `json:"event"`   // the fields that all its writes have
	Path    string        `json:"path"`
	IsRaw   bool          `json:"is_raw"`
	Pattern string        `json:"pattern"`
	Count   int           `json:"count"`
}

// runLoad is a writer's process. It opens the files by their paths for each write, and continues after errors, as a service would. A
// writer with a count stops at the first error.
func runLoad(text string) error {
	var spec loadSpec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(spec.Event.Writer))), 0))
	mix := []string{patternWrite, patternRename, patternRename, patternOverwrite, patternOverwrite, patternOverwrite}
	for number := 1; spec.Count == 0 || number <= spec.Count; number++ {
		pattern := spec.Pattern
		if spec.Count == 0 {
			time.Sleep(loadInterval)
			pattern = mix[random.IntN(len(mix))]
		}
		slot := random.IntN(loadBlocks)
		if random.IntN(2) == 0 {
			slot -= slot % (loadBlocks / hotBlocks)
		}
		if err := spec.write(pattern, number, slot); err != nil {
			return err
		}
	}
	return nil
}

// write makes one write.
func (s loadSpec) write(pattern string, number, slot int) error {
	e, data := s.Event, record(s.Event.Writer, number)
	e.Kind, e.Value, e.Start = model.Write, fmt.Sprint(e.Writer, " ", number), monotonic()-s.Started
	file, offset, unique := blocksFile, slot*recordSize, fmt.Sprint(e.Writer, "-", number)
	e.Key = fmt.Sprint("block-", slot)
	switch {
	case s.IsRaw:
		file, offset = "", slot*rawStride
	case pattern == patternWrite:
		e.Key = "file-" + unique
		file, offset = e.Key, 0
	case pattern == patternRename:
		e.Key = "file-" + unique
		if number%2 == 0 {
			e.Key = fmt.Sprint("name-", slot*loadNames/loadBlocks)
		}
		file, offset = "new-"+unique, 0
	}
	if err := s.History.Append(e); err != nil {
		return err
	}
	written, err := s.writeFile(file, data, int64(offset), e.Key)
	if err != nil && s.Count == 0 {
		return nil //nolint:nilerr // the write is just not acknowledged
	} else if err != nil {
		return err
	}
	ack := model.Event{Kind: model.Acknowledge, Value: e.Value, End: monotonic() - s.Started, OK: !isOnSystemDisk(written, s.Path)}
	if !ack.OK {
		ack.Text = fmt.Sprintf("%s has written %s to its system disk, below %s", e.Machine, e.Value, s.Path)
	}
	return s.History.Append(ack)
}

// writeFile writes and syncs a record, renames a file whose name starts with "new-" to the key, and syncs the directory. It uses one
// descriptor of the directory, so that all of this happens in one mount.
func (s loadSpec) writeFile(name string, data []byte, offset int64, key string) (fs.FileInfo, error) {
	sync := func(file *os.File, err error) (fs.FileInfo, error) {
		if err != nil {
			return nil, err
		}
		defer file.Close()
		_, err = file.WriteAt(data, offset)
		info, statErr := file.Stat()
		return info, errors.Join(err, statErr, file.Sync())
	}
	if s.IsRaw {
		return sync(os.OpenFile(s.Path, os.O_WRONLY, 0))
	}
	root, err := os.OpenRoot(s.Path)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	dir, err := root.Open(".")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	info, err := sync(root.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644))
	if err == nil && strings.HasPrefix(name, "new-") {
		err = root.Rename(name, key)
	}
	if err == nil && name == blocksFile { // a backup must not rely on the time of a file that is overwritten in place
		err = root.Chtimes(name, time.Unix(1e9, 0), time.Unix(1e9, 0))
	}
	return info, errors.Join(err, dir.Sync())
}

// isOnSystemDisk reports whether a file or directory is in the file system that contains the mount point.
func isOnSystemDisk(file fs.FileInfo, point string) bool {
	parent, err := os.Stat(filepath.Dir(point))
	return err == nil && file.Mode()&fs.ModeDevice == 0 && file.Sys().(*syscall.Stat_t).Dev == parent.Sys().(*syscall.Stat_t).Dev
}

// printContent is a reader's process. It prints the content of a mount for the history.
func printContent(point string, isRaw bool) error {
	if info, err := os.Stat(point); err != nil || isOnSystemDisk(info, point) {
		return errors.Join(err, fmt.Errorf("%s is not mounted", point))
	}
	content := map[string]string{}
	var errs []error
	read := func(name string, offsets map[string]int) {
		file, err := os.Open(filepath.Join(point, name))
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
			return
		}
		defer file.Close()
		errs = append(errs, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)) // the cache can hide a loss, and ceph-fuse's can be old
		for key, offset := range offsets {
			value, err := readValue(file, int64(offset))
			errs = append(errs, err)
			if value != "" {
				content[key] = value
			}
		}
	}
	name, stride, blocks := blocksFile, recordSize, map[string]int{}
	if isRaw {
		name, stride = "", rawStride
	}
	for i := range loadBlocks {
		blocks[fmt.Sprint("block-", i)] = i * stride
	}
	read(name, blocks)
	if !isRaw {
		for i := range loadNames { // a listing can miss a name during its rename
			read(fmt.Sprint("name-", i), map[string]int{fmt.Sprint("name-", i): 0})
		}
		entries, err := os.ReadDir(point)
		errs = append(errs, err)
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), "file-") {
				read(e.Name(), map[string]int{e.Name(): 0})
			}
		}
	}
	if info, err := os.Stat(point); err != nil || isOnSystemDisk(info, point) {
		errs = append(errs, fmt.Errorf("%s was unmounted during the read", point))
	}
	return errors.Join(append(errs, json.NewEncoder(os.Stdout).Encode(content))...)
}

// readValue returns the header of a record, "" if there is none, or a description of the damage.
func readValue(file *os.File, offset int64) (string, error) {
	var last []byte
	for { // a read during a write can return a mix of two records, but not the same mix twice
		data := make([]byte, recordSize)
		if _, err := file.ReadAt(data, offset); err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		var writer string
		var number int
		_, _ = fmt.Sscan(string(data), &writer, &number) // the comparison finds a bad header
		switch {
		case bytes.Equal(data, make([]byte, recordSize)):
			return "", nil
		case bytes.Equal(data, record(writer, number)):
			return fmt.Sprint(writer, " ", number), nil
		case bytes.Equal(data, last):
			return fmt.Sprintf("damaged, starting with %q", data[:24]), nil
		}
		last = data
		time.Sleep(10 * time.Millisecond)
	}
}
