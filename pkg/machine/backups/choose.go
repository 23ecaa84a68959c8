package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// candidates returns the backups that match a query at any time. It fails if a target cannot be read, because that may have a newer one.
func (x restorer) candidates(ctx context.Context, query backupapi.Query) (listing, error) {
	query.At, query.ID = time.Time{}, ""
	found, err := x.repositories.listReadable(ctx, query)
	if err != nil && len(found.backups) > 0 {
		err = fault.Advise(err, "other-backup", ". To use another target anyway, name it with --from")
	}
	if err != nil {
		return found, errors.Join(err, found.damage)
	}
	return found, nil
}

// chooseSome is choose with an error if nothing matches.
func (x restorer) chooseSome(found []backupapi.Backup, selector backup.Selector) ([]backupapi.Backup, error) {
	found = slices.DeleteFunc(slices.Clone(found), func(b backupapi.Backup) bool { return !b.HasID(selector.ID) })
	chosen, err := choose(found, selector, x.Now())
	switch {
	case len(chosen) > 0 || err != nil:
		return chosen, err
	case len(found) > 0:
		return nil, fault.New(fault.NotFound, "no backup matches, because the oldest one is after that time: %s", describe(found[0].Backup))
	}
	return nil, fault.New(fault.NotFound, "no backup matches: `%s` shows all backups", x.Command("backup", "list"))
}

// choose returns the newest matching backup of each volume. The error names the volumes that it has left out.
func choose(found []backupapi.Backup, selector backup.Selector, now time.Time) (chosen []backupapi.Backup, err error) {
	all := withoutTargets(found)
	newest := selector.Newest(all, now)
	if len(newest) > 1 && selector.Name != "" {
		one, other := newest[0].Volume.Type, newest[1].Volume.Type
		return nil, fault.Advise(fault.New(fault.Invalid, "backups of the types %s and %s have the name %q", one, other, selector.Name),
			fault.CommandLine, ": use --type %s or --type %s", one, other)
	}
	var tooNew []string
	for _, latest := range (backup.Selector{}).Newest(all, now) {
		volume := selector
		volume.Name, volume.Type = latest.Volume.Name, latest.Volume.Type
		i := slices.IndexFunc(newest, volume.Matches)
		if i < 0 {
			tooNew = append(tooNew, volume.Name)
			continue
		}
		chosen = append(chosen, found[slices.IndexFunc(found, func(b backupapi.Backup) bool { return b.ID == newest[i].ID })])
	}
	if len(tooNew) > 0 && len(newest) > 0 && selector.Name == "" {
		err = fault.New(fault.NotFound, "these volumes have only backups after that time, and are left out: %s", strings.Join(tooNew, ", "))
	}
	return chosen, err
}

// checkChoice returns an error with two IDs if the user may have meant another backup than the chosen one.
func (m *machine) checkChoice(chosen backupapi.Backup, found []backupapi.Backup, selector backup.Selector) error {
	isOwn := func(b backup.Backup) bool { return b.Volume.Cluster == m.FSID }
	doubt := selector.Doubt(withoutTargets(found), chosen.Backup, isOwn, m.Now())
	if doubt == nil {
		return nil
	}
	next, forAll := "add", ""
	if selector.Name == "" {
		next = "name the volume, with"
	}
	if doubt.OfCluster && selector.Name == "" {
		forAll = "; or choose for all volumes with --cluster"
	}
	return fault.New(fault.Precondition, "%s: %s --id %s or --id %s%s", doubt.Reason, next, describe(chosen.Backup), describe(doubt.Other),
		forAll)
}

func withoutTargets(found []backupapi.Backup) (all []backup.Backup) {
	for _, b := range found {
		all = append(all, b.Backup)
	}
	return all
}

func describe(b backup.Backup) string {
	return fmt.Sprintf("%s (%s, cluster %s)", b.ShortID(), b.Time.Local().Format("2006-01-02 15:04 MST"), b.Volume.Cluster)
}
