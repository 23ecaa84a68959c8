package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// A backup's tags have the checksums of a few files, which are read from the volume's snapshot without restic. A test can therefore compare
// restored files with that snapshot long after it was deleted, and in another cluster.

const (
	// sampleCount files are chosen at random, and as many among those that the backup has skipped as unchanged.
	sampleCount = 5
	// fileSampleSize is how much of each file is compared at least.
	fileSampleSize = 2 * storage.MiB
	// Of the skipped files, more is compared, up to this part of the volume's data. Older versions read a sample's size as 32 bits.
	skippedShare  = 100
	maxSampleSize = storage.GiB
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

// candidate is a regular file that may become a sample.
type candidate struct {
	name    string
	size    storage.Bytes
	changed time.Time
}

// picker chooses the samples while the files are listed.
type picker struct {
	seen   int
	random []candidate
	// skipped are the skipped files that were changed last. If a backup has wrongly skipped any file, these are the most likely ones.
	skipped []candidate
}

func (p *picker) offer(file candidate) {
	p.seen++
	if len(p.random) < sampleCount {
		p.random = append(p.random, file)
	} else if i := rand.N(p.seen); i < sampleCount { //nolint:gosec // the choice need not be secret
		p.random[i] = file
	}
}

func (p *picker) offerSkipped(file candidate) {
	if file.size == 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(p.skipped, file, func(a, b candidate) int { return b.changed.Compare(a.changed) })
	p.skipped = slices.Insert(p.skipped, i, file)
	p.skipped = p.skipped[:min(len(p.skipped), sampleCount)]
}

// sample reads the chosen files. total is the size of all files.
func (p *picker) sample(root string, total storage.Bytes) (samples []sample, err error) {
	budget := min(total/skippedShare, maxSampleSize)
	for i, file := range slices.Concat(p.skipped, p.random) {
		s := sample{path: path.Join("/", DataDir, file.name), bytes: fileSampleSize}
		if slices.ContainsFunc(samples, func(other sample) bool { return other.path == s.path }) {
			continue
		}
		if i < len(p.skipped) {
			s.bytes = max(s.bytes, budget)
			budget -= min(budget, file.size)
		}
		opened, err := os.Open(filepath.Join(root, file.name))
		if err != nil {
			return nil, err
		}
		h := sha256.New()
		n, err := io.Copy(h, io.LimitReader(opened, int64(s.bytes)))
		if err := errors.Join(err, opened.Close()); err != nil {
			return nil, err
		}
		s.bytes, s.sum = storage.Bytes(n), digest(h)
		samples = append(samples, s)
	}
	return samples, nil
}

// testSamples restores the sample files of a backup, and compares them with the snapshot from which it was made.
func testSamples(ctx context.Context, repo restic.Repository, b Backup) error {
	for _, s := range b.samples {
		dumping, stop := context.WithCancel(ctx)
		head := &headHash{Hash: sha256.New(), missing: int64(s.bytes), stop: stop}
		err := repo.Dump(dumping, b.ID, s.path, head)
		stop()
		if err != nil && !head.stopped {
			return fmt.Errorf("restore %q from backup %s: %w", s.path, b.ShortID(), err)
		}
		if head.missing > 0 || digest(head) != s.sum {
			return restic.Damaged("%q in backup %s differs from the volume's snapshot", s.path, b.ShortID())
		}
	}
	return nil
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
	h.missing -= int64(n)
	if n < len(p) {
		h.stopped = true
		h.stop()
	}
	return len(p), nil
}
