package web

import "github.com/holdfast-storage/holdfast/pkg/rpc/localapi"

type backupRow struct {
	localapi.Protected

	Badge badge
}

// Backups lists the volumes that have a schedule or a backup. On a volume's page, it lists only that volume.
func (v *view) Backups() (rows []backupRow) {
	of := v.Volume()
	for _, p := range matching(v, v.Protected, func(p localapi.Protected) string { return p.Volume }) {
		if len(rows) < maxRows && (of == nil || of.Name == p.Volume && of.Shared == (p.Type == "cephfs")) {
			rows = append(rows, backupRow{p, v.backupBadge(p)})
		}
	}
	return rows
}

func (v *view) backupBadge(p localapi.Protected) badge {
	switch {
	case v.Lost != "":
		return v.badge(unknown, "state.unknown")
	case p.Error != "" || p.TestError != "" || p.SnapshotError != "":
		return v.badge(bad, "backup.failed")
	case p.Late:
		return v.badge(careful, "backup.late")
	case p.Emptied:
		return v.badge(careful, "backup.empty")
	case p.RunningOn != "":
		return v.badge(careful, "backup.running")
	case p.LastBackup.IsZero():
		return v.badge(careful, "backup.missing")
	}
	return v.badge(fine, "backup.good")
}
