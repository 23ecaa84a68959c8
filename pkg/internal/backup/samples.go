package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// A backup's tags have the checksums of a few files, which are read from the volume's snapshot without restic. A test can therefore compare
// restored files with that snapshot long after it was deleted, and in another cluster.

const (
	sampleCount = 5
	// fileSampleSize is how much of each file is compared.
	fileSampleSize = 2 * storage.MiB
	// sampleEntries limits the entries that are read from one directory, and sampleDirs the directories that are read in the search for one
	// file.
	sampleEntries = 2000
	sampleDirs    = 200
)

// sample is the checksum of a file's first bytes.
type sample struct {
	path  string // in the restic snapshot
	bytes storage.Bytes
	sum   string
}

func digest(h hash.Hash) string { return hex.EncodeToString(h.Sum(nil)[:12]) }

func (s sample) tag() string {
	return strings.NewReplacer("%2F", "/", "%3A", ":").Replace(tag("sample", fmt.Sprintf("%s:%d:%s", s.sum, int64(s.bytes), s.path)))
}

// parseSample returns a sample that fails its test if the text is damaged.
func parseSample(text string) sample {
	sum, rest, _ := strings.Cut(text, ":")
	size, name, _ := strings.Cut(rest, ":")
	n, _ := strconv.ParseUint(size, 10, 32)
	return sample{path: path.Clean("/" + name), bytes: storage.Bytes(n), sum: sum}
}

// sampleFiles chooses random files, without listing the whole volume.
func sampleFiles(root string) (samples []sample, err error) {
	for range 2 * sampleCount {
		budget := sampleDirs
		name, err := randomFile(root, "", &budget)
		if err != nil || name == "" || len(samples) == sampleCount {
			return samples, err
		}
		s := sample{path: path.Join("/", DataDir, name)}
		if slices.ContainsFunc(samples, func(other sample) bool { return other.path == s.path }) {
			continue
		}
		file, err := os.Open(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		h := sha256.New()
		n, err := io.Copy(h, io.LimitReader(file, int64(fileSampleSize)))
		if err := errors.Join(err, file.Close()); err != nil {
			return nil, err
		}
		s.bytes, s.sum = storage.Bytes(n), digest(h)
		samples = append(samples, s)
	}
	return samples, nil
}

// randomFile returns a regular file below dir, or "".
func randomFile(root, dir string, budget *int) (string, error) {
	*budget--
	opened, err := os.Open(filepath.Join(root, dir))
	if err != nil {
		return "", err
	}
	entries, err := opened.ReadDir(sampleEntries)
	if _ = opened.Close(); err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !utf8.ValidString(e.Name()) || e.Name() == "lost+found" })
	for _, i := range rand.Perm(len(entries)) {
		switch name := path.Join(dir, entries[i].Name()); {
		case entries[i].Type().IsRegular():
			return name, nil
		case entries[i].IsDir() && *budget > 0:
			if found, err := randomFile(root, name, budget); found != "" || err != nil {
				return found, err
			}
		}
	}
	return "", nil
}

// CheckedPercent is the part of a repository's data that a scheduled test reads.
const CheckedPercent = 5

// TestSamples restores the sample files of a backup and compares them with the snapshot from which it was made. It returns their number. A
// complete test also calls Repository.Check.
func TestSamples(ctx context.Context, repo restic.Repository, b Backup) (int, error) {
	for _, s := range b.samples {
		dumping, stop := context.WithCancel(ctx)
		head := &headHash{Hash: sha256.New(), missing: int64(s.bytes), stop: stop}
		err := repo.Dump(dumping, b.ID, s.path, head)
		stop()
		if err != nil && !head.stopped {
			if ctx.Err() == nil && !errors.Is(err, fault.Busy) && !errors.Is(err, fault.Denied) {
				err = fmt.Errorf("possibly %w: %w", restic.ErrDamaged, err)
			}
			return 0, fmt.Errorf("restore %q from backup %s: %w", s.path, b.ShortID(), err)
		}
		if head.missing > 0 || digest(head) != s.sum {
			return 0, fault.New(fault.Precondition, "%w: %q in backup %s differs from the volume's snapshot", restic.ErrDamaged, s.path, b.ShortID())
		}
	}
	return len(b.samples), nil
}

// headHash hashes the first bytes of a stream, and stops the writer if there are more.
type headHash struct {
	hash.Hash

	missing int64
	stop    func()
	stopped bool
}

func (h *headHash) Write(p []byte) (int, error) {
	n, _ := h.Hash.Write(p[:min(int64(len(p)), h.missing)]) // a hash never fails
	if h.missing -= int64(n); n < len(p) {
		h.stopped = true
		h.stop()
	}
	return len(p), nil
}
