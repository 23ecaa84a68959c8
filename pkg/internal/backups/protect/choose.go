package protect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
)

// candidates returns the backups that match a query at any time. It fails if a target cannot be read, because that may have a newer one.
func (x *session) candidates(ctx context.Context, query backupapi.Query) (listing, error) {
	query.At, query.ID = time.Time{}, ""
	found, err := x.listReadable(ctx, query)
	if err != nil && len(found.backups) > 0 {
		err = fmt.Errorf("%w. To use another target anyway, name it with --from", err)
	}
	if err != nil {
		return found, errors.Join(err, found.damage)
	}
	return found, nil
}

// chooseSome is choose with an error if nothing matches.
func (x *session) chooseSome(found []backupapi.Backup, selector backup.Selector) ([]backupapi.Backup, error) {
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
	var all, own []backup.Backup
	for _, b := range found {
		all = append(all, b.Backup)
		if !b.OtherCluster {
			own = append(own, b.Backup)
		}
	}
	newest := selector.Newest(all, now)
	if len(newest) > 1 && selector.Name != "" {
		return nil, fault.New(fault.Invalid, "both an rbd and a cephfs volume were named %q: use --type rbd or --type cephfs", selector.Name)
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
		b := found[slices.IndexFunc(found, func(b backupapi.Backup) bool { return b.ID == newest[i].ID })]
		rival, ambiguous := volume.Rival(all, b.Backup)
		if older := volume.Newest(own, now); len(older) > 0 {
			rival, ambiguous = older[0], b.OtherCluster
		}
		if ambiguous {
			err = errors.Join(err, fault.New(fault.Precondition, "volume %s was not restored, because several clusters have backups of that "+
				"name: restore it by its name, with --id %s or --id %s", volume.Name, describe(b.Backup), describe(rival)))
			continue
		}
		chosen = append(chosen, b)
	}
	if len(tooNew) > 0 && len(newest) > 0 && selector.Name == "" {
		err = errors.Join(err,
			fault.New(fault.NotFound, "these volumes have only backups after that time, and are left out: %s", strings.Join(tooNew, ", ")))
	}
	return chosen, err
}

// alternativeTo returns the newest matching backup of a third cluster, if the chosen one is not this cluster's.
func alternativeTo(chosen backupapi.Backup, found []backupapi.Backup, selector backup.Selector, now time.Time) *backup.Backup {
	if !chosen.OtherCluster {
		return nil
	}
	return selector.Alternative(withoutTargets(found), chosen.Backup, now)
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
