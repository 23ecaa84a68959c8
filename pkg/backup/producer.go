package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Producer saves data that has no snapshot, and decides itself what restic reads.
type Producer func(context.Context, Production) (Produced, error)

// Production is what a Producer works with.
type Production struct {
	Repository restic.Repository
	Options    Options
	// Parent is the ID of the last backup, or "" if all data must be read.
	Parent   string
	Progress func(Progress)
	// Write runs restic. The last snapshot becomes the backup, and the others are removed.
	Write func(context.Context, restic.Source) (restic.Summary, error)
}

// Produced describes the files in DataDir. For its fields, see Result.
type Produced struct {
	Files, Unchanged int64
	Size             storage.Bytes
	ReadAll          string
	// Samples has the first bytes of a few files as the source has them, by their paths below DataDir.
	Samples map[string][]byte
}

// The limits of Produced.Samples.
const (
	SampleCount = sampleCount
	SampleSize  = fileSampleSize
)

func (s *saver) produce(ctx context.Context) error {
	p := Production{
		Repository: s.repo, Options: s.Backup.Volume.Options, Progress: s.Progress,
		Write: func(ctx context.Context, from restic.Source) (restic.Summary, error) { return s.write(ctx, from, 0) },
	}
	r := &s.result
	earlier := slices.DeleteFunc(slices.Clone(s.earlier), func(b Backup) bool { return b.Volume.Lineage != s.Backup.Volume.Lineage })
	if len(earlier) > 0 && s.isDamaged() {
		r.ReadAll = "the repository is damaged"
	} else if len(earlier) > 0 {
		p.Parent = earlier[len(earlier)-1].ID
	}
	made, err := s.Producer(ctx, p)
	r.Files, r.Unchanged, r.Size, r.ReadAll, r.Empty = made.Files, made.Unchanged, made.Size, cmp.Or(r.ReadAll, made.ReadAll), made.Files == 0
	r.FileCount, r.FileBytes = &made.Files, &made.Size
	for name, head := range made.Samples {
		h := sha256.New()
		h.Write(head)
		r.samples = append(r.samples, sample{path: path.Join("/", DataDir, name), bytes: storage.Bytes(len(head)), sum: digest(h)})
	}
	return err
}
