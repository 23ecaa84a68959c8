package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// contents are Holdfast's snapshots in a repository.
type contents struct {
	backups []Backup // oldest first
	// unfinished are the snapshots of failed and running backups, and those that served only as a parent.
	unfinished []Backup
	// untagged has the tags that each backup with a receipt still lacks, by its ID.
	untagged map[string][]string
	// mispredicted has the tags of those backups that their receipts correct.
	mispredicted map[string][]string
	// strayReceipts are those whose snapshots are gone.
	strayReceipts []string
}

func load(ctx context.Context, repo restic.Repository) (contents, error) {
	snapshots, err := repo.Snapshots(ctx)
	return sortOut(snapshots), err
}

func sortOut(snapshots []restic.Snapshot) contents {
	c := contents{untagged: map[string][]string{}, mispredicted: map[string][]string{}}
	slices.SortStableFunc(snapshots, func(a, b restic.Snapshot) int { return a.Time.Compare(b.Time) })
	receipts, tagged, present := map[string]restic.Snapshot{}, map[string]bool{}, map[string]bool{}
	for _, s := range snapshots {
		present[s.ID] = true
		if slices.Contains(s.Tags, tagReceipt) {
			receipts[subjectOf(s)] = s
		} else if isComplete(s) {
			tagged[s.Original] = true
		}
	}
	add := func(s restic.Snapshot, firstID string) {
		b := parse(s)
		if firstID != s.ID && present[firstID] {
			b.related = append(b.related, firstID)
		}
		if receipt, found := receipts[firstID]; found {
			b.related = append(b.related, receipt.ID)
			delete(receipts, firstID)
		}
		c.backups = append(c.backups, b)
	}
	for _, s := range snapshots {
		pending := slices.Contains(s.Tags, tagPending)
		switch receipt, vouched := receipts[s.ID]; {
		case isComplete(s):
			add(s, s.Original)
		case pending && tagged[s.ID]: // restic has written the snapshot with its new tags, but could not remove this one
		case pending && vouched:
			c.untagged[s.ID] = slices.DeleteFunc(slices.Clone(receipt.Tags), func(t string) bool {
				return t == tagReceipt || t == tag(receiptFor, s.ID)
			})
			c.mispredicted[s.ID] = slices.DeleteFunc(slices.Clone(s.Tags), func(old string) bool {
				name, _, _ := strings.Cut(old, "=")
				return name != "files" && name != "size" ||
					!slices.ContainsFunc(receipt.Tags, func(t string) bool { return t != old && strings.HasPrefix(t, name+"=") })
			})
			s.Tags = slices.Concat(s.Tags, c.untagged[s.ID])
			add(s, s.ID)
		case pending || slices.Contains(s.Tags, tagFormat):
			c.unfinished = append(c.unfinished, parse(s))
		}
	}
	for _, receipt := range receipts {
		c.strayReceipts = append(c.strayReceipts, receipt.ID)
	}
	return c
}

func isComplete(s restic.Snapshot) bool {
	return slices.Contains(s.Tags, tagFormat) && slices.Contains(s.Tags, tagComplete)
}

func subjectOf(receipt restic.Snapshot) string {
	for _, t := range receipt.Tags {
		if id, found := strings.CutPrefix(t, receiptFor+"="); found {
			return id
		}
	}
	return receipt.ID
}

// refusesDeletions reports whether restic could not remove the first snapshot of the newest backup when it changed the tags.
func (c contents) refusesDeletions() bool {
	for _, b := range slices.Backward(c.backups) {
		if b.original != "" {
			return slices.Contains(b.related, b.original)
		}
	}
	return false
}

// List returns the backups of all volumes, oldest first. If the error contains restic.ErrDamaged, the list has the backups that can be
// read, and others may be newer. After any other error it is empty.
func List(ctx context.Context, repo restic.Repository) ([]Backup, error) {
	c, err := load(ctx, repo.WithoutCache())
	return c.backups, err
}

// Require returns restic.ErrDamaged if the list lacks a volume's last backup, which was taken at the given time. A later backup may have
// replaced it.
func Require(list []Backup, v Volume, last time.Time) error {
	if last.IsZero() || slices.ContainsFunc(list, func(b Backup) bool { return b.Volume.Same(v) && !b.Time.Before(last) }) {
		return nil
	}
	return restic.Damaged("the last backup of %s has disappeared from the repository", v.Subject())
}

// Delete removes a backup. Repository.Prune frees its space.
func Delete(ctx context.Context, repo restic.Repository, b Backup) error {
	return forget(ctx, repo, slices.Concat(b.related, []string{b.ID}))
}

// forget checks that the snapshots are gone, because restic only warns if it cannot read or remove one.
func forget(ctx context.Context, repo restic.Repository, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	if err := repo.Forget(ctx, ids...); err != nil {
		return err
	}
	left, err := repo.Snapshots(ctx)
	if i := slices.IndexFunc(left, func(s restic.Snapshot) bool { return slices.Contains(ids, s.ID) }); i >= 0 {
		return errors.Join(err, fault.New(fault.Denied, "restic could not remove snapshot %.8s: check the storage's permissions", left[i].ID))
	}
	return err
}

// LastWithFiles returns the last earlier backup of a volume of this name that has files, if b has none. The volume may then have been
// wiped, or created again in this or another cluster.
func (b Backup) LastWithFiles(list []Backup) (last *Backup) {
	earlier := Selector{Name: b.Volume.Name, Type: b.Volume.Type, At: b.Time}
	for _, old := range list {
		if b.Empty && !old.Empty && earlier.Matches(old) && (last == nil || old.Time.After(last.Time)) {
			last = &old
		}
	}
	return last
}
