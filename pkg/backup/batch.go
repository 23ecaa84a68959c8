package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Batch backs up several volumes, and shares the steps that concern the whole repository: its listing, its check, the tags and the expiry.
// They take longer than the backup of a small volume, and grow with the repository. No backup counts before Commit.
//
// A volume may be in only one Batch at a time.
type Batch struct {
	repo   restic.Repository
	before contents
	damage error

	mu     sync.Mutex
	savers []*saver
}

// Stored is a volume of a Batch.
type Stored struct{ *saver }

// Result returns the outcome after Commit. The backup is good if the result has an ID, even if the expiry has then failed. The error may
// contain restic.ErrDamaged in either case.
func (s Stored) Result() (Result, error) {
	if s.result.ID == "" {
		return Result{}, errors.Join(s.err, s.result.Damage)
	}
	return s.result, s.err
}

// Err may be called before Commit.
func (s Stored) Err() error { return s.err }

// Begin lists the repository.
func Begin(ctx context.Context, repo restic.Repository) (*Batch, error) {
	b := &Batch{repo: repo}
	before, err := load(ctx, repo)
	b.before = before
	return b, b.noteDamage(err)
}

// noteDamage returns any other error. Damage does not stop the backups.
func (b *Batch) noteDamage(err error) error {
	if !errors.Is(err, restic.ErrDamaged) {
		return err
	}
	b.damage = cmp.Or(b.damage, err)
	for _, s := range b.savers {
		s.result.Damage = b.damage
	}
	return nil
}

// Store sends a volume's data. Afterwards, its Source is no longer needed. Several calls may run at once.
func (b *Batch) Store(ctx context.Context, request Request) Stored {
	s := &saver{Request: request, repo: b.repo, result: Result{Backup: request.Backup, Damage: b.damage}}
	if s.Policy == nil {
		s.Policy = func() Policy { return Policy{Keep: s.Backup.Volume.Backups} }
	}
	if s.Progress == nil {
		s.Progress = func(Progress) {}
	}
	s.earlier = slices.DeleteFunc(slices.Clone(b.before.backups), func(old Backup) bool { return !old.Volume.Same(s.Backup.Volume) })
	if s.err = s.store(ctx); s.err != nil && ctx.Err() != nil {
		s.written = nil // the storage may hang; the next backup removes them
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.savers = append(b.savers, s)
	return Stored{s}
}

func (b *Batch) intact() []*saver {
	return slices.DeleteFunc(slices.Clone(b.savers), func(s *saver) bool { return s.err != nil })
}

// Commit makes sure that the repository has all data of the stored volumes, and turns their snapshots into backups. It then removes the
// scheduled backups that their rules do not keep, and the remains of failed runs.
func (b *Batch) Commit(ctx context.Context, progress func(Progress)) {
	for _, s := range b.savers {
		_ = b.noteDamage(s.err) // it concerns the others too
	}
	if len(b.intact()) > 0 {
		progress(Progress{Step: Checking})
		err := b.noteDamage(b.repo.CheckStructure(ctx))
		for _, s := range b.intact() {
			s.err = err
			if err == nil {
				s.err = s.readBackIfDamaged(ctx, progress)
			}
		}
		progress(Progress{Step: Checking})
	}
	var remains []string
	for _, s := range b.savers {
		if s.err != nil {
			remains = append(remains, s.written...)
		}
	}
	if ctx.Err() == nil {
		_ = b.repo.WithoutWaiting().Forget(ctx, remains...) // otherwise the next backup removes them
	}
	b.tag(ctx)
	if len(b.intact()) > 0 {
		b.expire(ctx, b.confirm(ctx))
	}
}

// tag marks the snapshots with the same change of tags together. The first one goes alone, because a server that refuses deletions
// ends the command after one.
func (b *Batch) tag(ctx context.Context) {
	var locked []*saver
	for waiting, isAlone := b.intact(), true; len(waiting) > 0; {
		add, remove := waiting[0].tagChange()
		var group []*saver
		var ids []string
		waiting = slices.DeleteFunc(waiting, func(s *saver) bool {
			a, r := s.tagChange()
			joins := (len(ids) == 0 || !isAlone) && slices.Equal(a, add) && slices.Equal(r, remove)
			if joins {
				group, ids = append(group, s), append(ids, s.snapshot())
			}
			return joins
		})
		err := markComplete(ctx, b.repo, add, remove, ids...)
		if errors.Is(err, fault.Busy) {
			locked = slices.Concat(group, waiting)
			break
		}
		isAlone = errors.Is(err, restic.ErrAppendOnly)
		for _, s := range group {
			s.result.AppendOnly = isAlone
			if !isAlone {
				s.err = err
			}
		}
	}
	if len(locked) > 0 {
		b.writeReceipts(ctx, locked)
	} else if len(b.intact()) > 0 {
		b.before.catchUp(ctx, b.repo)
	}
}

func (b *Batch) writeReceipts(ctx context.Context, savers []*saver) {
	now, err := load(ctx, b.repo)
	err = b.noteDamage(err)
	for _, s := range savers {
		s.warn("another restic had locked the repository, so nothing has expired, and the tag complete was left to the next backup or test. " +
			"Holdfast can restore the backup without it")
		add, _ := s.tagChange() // see contents.mispredicted
		s.result.AppendOnly, s.err = b.before.refusesDeletions(), err
		if err == nil {
			s.err = s.writeReceipt(ctx, now, add)
		}
	}
}

// confirm reads the new backups from the storage, and returns the repository's contents with them.
func (b *Batch) confirm(ctx context.Context) (now contents) {
	err := b.noteDamage(b.repo.Fresh(func(repo restic.Repository) (err error) {
		now, err = load(ctx, repo)
		return err
	}))
	for _, s := range b.intact() {
		i := slices.IndexFunc(now.backups, func(found Backup) bool { return found.HasID(s.snapshot()) })
		if i < 0 {
			s.err = cmp.Or(err, fault.New(fault.Aborted, "the backup could not be marked as complete; the storage may be full"))
			continue
		}
		s.result.Backup = now.backups[i]
		s.noteEmptiness()
	}
	return now
}

func (b *Batch) expire(ctx context.Context, now contents) {
	var all []string
	removed, hasBackups := map[*saver]int{}, map[*saver]bool{}
	for _, s := range b.intact() {
		if s.result.AppendOnly || s.isDamaged() || now.untagged[s.result.ID] != nil { // older versions cannot see a backup with a receipt
			continue
		}
		var ids []string
		ids, hasBackups[s] = s.surplus(now)
		if ids, now.strayReceipts = append(ids, now.strayReceipts...), nil; len(ids) > 0 {
			all, removed[s] = append(all, ids...), len(ids)
		}
	}
	err := forget(ctx, b.repo.WithoutWaiting(), all)
	for s, count := range removed {
		switch {
		case errors.Is(err, fault.Busy) && hasBackups[s]:
			s.warn("another restic had locked the repository, so the expiry was left to the next backup")
		case errors.Is(err, restic.ErrAppendOnly):
			s.result.AppendOnly = true
		case !errors.Is(err, fault.Busy):
			s.result.Removed, s.err = count, err
		}
	}
}
