package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// host returns the host name in a volume's snapshots. `restic forget` applies its policy to each host, so volumes that never expire each
// other's backups in Holdfast do not in restic. Holdfast itself goes only by the tags.
func (v Volume) host() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{v.Cluster, v.Type, v.Name, v.Lineage}))
	return fmt.Sprintf("holdfast-%s-%.6x", url.QueryEscape(v.Name), sum)
}

// Request describes the backup to save.
type Request struct {
	// Backup needs its Time, in the schedule's time zone, its Volume, and Scheduled.
	Backup Backup
	// Source is a block device for a raw volume, and otherwise a directory that has the volume's snapshot mounted at DataDir. The volume
	// must not change. Save may create IndexFile and LinksFile in the directory, and removes them.
	Source string
	// Producer replaces Source, Snapshot and Changes. It may be nil.
	Producer Producer
	// Snapshot identifies the volume's snapshot, if the caller keeps it for the next backup. No other snapshot may ever have this text.
	Snapshot string
	// Changes returns what was written since the Snapshot of an earlier backup. If it is nil or fails, all files are read.
	Changes changes.Source
	// Policy is called before and after the backup, which may take hours. If it is nil, the volume's rule applies.
	Policy   func() Policy
	Progress func(Progress) // may be nil
}

// Policy is what the caller currently knows about the volume's rule and the repository.
type Policy struct {
	Keep retention.Rule
	// Damaged is set if damage was found, and no test has read all data since. All files are then read, the backup is read back, and
	// nothing expires.
	Damaged bool
}

// Step is a part of a backup.
type Step int

// The steps. Only Checking reports no progress.
const (
	Scanning Step = iota // Done counts entries
	Saving
	Checking
	ReadingBack
	Comparing // reported by the caller's Changes; Done counts objects or extents
)

// Progress is the state of a running backup.
type Progress struct {
	Step        Step
	Done, Total storage.Bytes
}

func (p Progress) String() string {
	return map[Step]string{
		Scanning:    fmt.Sprintf("listing the files: %d so far", int64(p.Done)),
		Saving:      fmt.Sprintf("%s of %s", p.Done, max(p.Done, p.Total)),
		Comparing:   fmt.Sprintf("asking Ceph what has changed: %d parts so far", int64(p.Done)),
		Checking:    "checking that the repository has all data",
		ReadingBack: fmt.Sprintf("reading the backup back, because the repository is damaged: %s so far", p.Done),
	}[p.Step]
}

// Result describes a backup that was just saved.
type Result struct {
	Backup

	Files     int64         `json:"files"`
	Unchanged int64         `json:"unchanged"` // files that were not read again
	Size      storage.Bytes `json:"size"`      // of the files
	Added     storage.Bytes `json:"added"`     // before compression
	// ReadAll is the reason why no file was skipped. It is empty for a volume's first backup, and for a raw volume.
	ReadAll string `json:"read_all,omitempty"`
	// Removed is the number of snapshots that were removed because they expired or were incomplete. Repository.Prune frees their space.
	Removed int `json:"removed"`
	// Emptied is set if the backup has no files, although an earlier one has. Wiped is set too, until the user has confirmed that by a
	// backup that is not scheduled.
	Emptied bool `json:"emptied,omitempty"`
	Wiped   bool `json:"wiped,omitempty"`
	// AppendOnly is set if the repository refuses deletions, so that nothing has expired.
	AppendOnly bool     `json:"append_only,omitempty"`
	Warnings   []string `json:"warnings,omitempty"`
	// Damage is the damage that was found in other parts of the repository. The caller must record it.
	Damage error `json:"-"`
}

// saver performs one Request.
type saver struct {
	Request

	repo   restic.Repository
	result Result
	err    error
	// written are the snapshots of this run. The last one is the backup.
	written []string
	// expected are the tags of the result that these snapshots have already.
	expected []string
	earlier  []Backup // of the volume
	// ownFiles has the sizes of IndexFile and LinksFile, which do not count as the volume's files.
	ownFiles []storage.Bytes
}

// Save is a Batch of one volume.
func Save(ctx context.Context, repo restic.Repository, request Request) (Result, error) {
	b, err := Begin(ctx, repo)
	if err != nil {
		return Result{}, err
	}
	stored := b.Store(ctx, request)
	b.Commit(ctx, stored.Progress)
	return stored.Result()
}

func (s *saver) isDamaged() bool { return s.result.Damage != nil || s.Policy().Damaged }

func (s *saver) store(ctx context.Context) error {
	if s.Producer != nil {
		return s.produce(ctx)
	}
	if s.Backup.Volume.Raw {
		return s.saveDevice(ctx)
	}
	return s.saveFiles(ctx)
}

func (s *saver) readBackIfDamaged(ctx context.Context, progress func(Progress)) error {
	if !s.isDamaged() {
		return nil
	}
	// The backup may share damaged data, and restic does not tell which snapshots are affected. One damaged old backup must not prevent all
	// new ones.
	read := &counter{report: func(n storage.Bytes) { progress(Progress{Step: ReadingBack, Done: n}) }}
	if err := s.repo.WithoutCache().Dump(ctx, s.snapshot(), "/", read); err != nil {
		return fmt.Errorf("the new backup cannot be read back: %w", err)
	}
	return nil
}

func (s *saver) snapshot() string { return s.written[len(s.written)-1] }

// write runs restic, and adds its figures to the result.
func (s *saver) write(ctx context.Context, from restic.Source, total storage.Bytes) (restic.Summary, error) {
	from.Host, from.Time, from.Limit = s.Backup.Volume.host(), s.Backup.Time, s.Backup.Volume.Options.BandwidthLimit
	from.Tags = slices.Concat([]string{tagPending}, s.Backup.tags(), s.expected)
	summary, err := s.repo.Backup(ctx, from, func(p restic.Progress) { s.Progress(Progress{Saving, p.Bytes, max(total, p.TotalBytes)}) })
	for _, size := range s.ownFiles {
		summary.Files, summary.Bytes = max(0, summary.Files-1), max(0, summary.Bytes-size)
	}
	if summary.Snapshot != "" {
		s.written = append(s.written, summary.Snapshot)
	}
	r := &s.result
	r.Files, r.Unchanged, r.Size, r.Added = summary.Files, summary.FilesUnmodified, summary.Bytes, r.Added+summary.Added
	r.FileCount, r.FileBytes = &summary.Files, &summary.Bytes
	return summary, err
}

// tagChange returns the tags of the result that the snapshot lacks, and those that it has wrongly.
func (s *saver) tagChange() (add, remove []string) {
	without := func(list, others []string) []string {
		return slices.DeleteFunc(slices.Clone(list), func(t string) bool { return slices.Contains(others, t) })
	}
	return without(s.result.resultTags(), s.expected), without(s.expected, s.result.resultTags())
}

func markComplete(ctx context.Context, repo restic.Repository, add, remove []string, ids ...string) error {
	return repo.Retag(ctx, append([]string{tagFormat, tagComplete}, add...), append([]string{tagPending}, remove...), ids...)
}

// catchUp tags the backups that have a receipt instead. They are valid either way, so a failure does not matter.
func (c contents) catchUp(ctx context.Context, repo restic.Repository) {
	for id, tags := range c.untagged {
		if err := markComplete(ctx, repo.WithoutWaiting(), tags, c.mispredicted[id], id); errors.Is(err, fault.Busy) {
			return
		}
	}
}

func (s *saver) writeReceipt(ctx context.Context, c contents, tags []string) error {
	i := slices.IndexFunc(c.unfinished, func(b Backup) bool { return b.HasID(s.snapshot()) })
	if i < 0 {
		return restic.Damaged("the new snapshot has disappeared from the repository")
	}
	id := c.unfinished[i].ID // restic 0.14 has reported only its start
	_, err := s.repo.Backup(ctx, restic.Source{
		Name: "receipt.txt", Stream: strings.NewReader("Snapshot " + id + " is a complete backup.\n"), Host: s.Backup.Volume.host(),
		Time: s.Backup.Time, Tags: append([]string{tagReceipt, tag(receiptFor, id)}, tags...),
	}, func(restic.Progress) {})
	return err
}

func (s *saver) warn(format string, args ...any) {
	s.result.Warnings = append(s.result.Warnings, fmt.Sprintf(format, args...))
}

func (s *saver) noteEmptiness() {
	last := s.result.LastWithFiles(s.earlier)
	s.result.Emptied = last != nil
	if last == nil {
		return
	}
	s.result.Wiped = s.Backup.Scheduled &&
		!slices.ContainsFunc(s.earlier, func(b Backup) bool { return b.Empty && !b.Scheduled && !b.Time.Before(last.Time) })
}

// surplus returns the snapshots of the volume that are no longer needed, and whether backups are among them.
func (s *saver) surplus(now contents) (ids []string, hasBackups bool) {
	for _, b := range now.unfinished {
		if b.Volume.Same(s.Backup.Volume) {
			ids = append(ids, b.ID)
		}
	}
	old := expired(now.backups, s.result.Backup, s.Policy().Keep, s.Backup.Volume.Options.At.Shift(s.Backup.Time))
	for _, b := range now.backups {
		if slices.Contains(old, b.ID) {
			ids = append(append(ids, b.related...), b.ID)
		} else if b.Volume.Same(s.Backup.Volume) && now.untagged[b.ID] == nil {
			ids = append(ids, b.related...)
		}
	}
	return ids, len(old) > 0
}

// expired returns the IDs of a volume's backups that are no longer needed once it has the new one. Backups without files, as of a volume
// that was wiped, take no place from those that have files.
func expired(all []Backup, saved Backup, rule retention.Rule, now time.Time) (ids []string) {
	scheduled := ScheduledOf(all, saved.Volume)
	expire := func(among []Backup, empty bool) {
		for _, b := range retention.Expired(rule, among, func(b Backup) time.Time { return b.Time }, now) {
			if b.Empty == empty && b.ID != saved.ID {
				ids = append(ids, b.ID)
			}
		}
	}
	expire(slices.Clone(scheduled), true)
	expire(slices.DeleteFunc(scheduled, func(b Backup) bool { return b.Empty }), false)
	return ids
}

// ScheduledOf returns the backups to which a volume's rule applies.
func ScheduledOf(all []Backup, v Volume) []Backup {
	isOther := func(b Backup) bool { return !b.Scheduled || !b.Volume.Same(v) || b.Volume.Lineage != v.Lineage }
	return slices.DeleteFunc(slices.Clone(all), isOther)
}

// CountSurplus returns how many of the backups the volume's rule does not keep. They expire with the volume's next backup.
func CountSurplus(all []Backup, v Volume, now time.Time) int {
	return len(expired(all, Backup{Volume: v}, v.Backups, v.Options.At.Shift(now)))
}

// counter discards a stream, and reports its length every few MiB.
type counter struct {
	total, reported storage.Bytes
	report          func(storage.Bytes)
}

func (c *counter) Write(p []byte) (int, error) {
	if c.total += storage.Bytes(len(p)); c.total-c.reported >= 16*storage.MiB {
		c.reported = c.total
		c.report(c.total)
	}
	return len(p), nil
}
