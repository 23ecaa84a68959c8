package backupapi

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// This file describes results for the commands and the web page.

// AllWarnings returns the warnings about a backup and its target. command is the start of a command line.
func (s Saved) AllWarnings(command string) (list []string) {
	if s.TargetDamaged {
		list = append(list, fmt.Sprintf("damage was found on target %s, so nothing expires there: see `%s explain %s`",
			s.Target, command, codes.BackupTestFailed))
	}
	if s.Emptied {
		list = append(list, fmt.Sprintf("%s is empty, although an earlier backup has files: `%s backup list %s` shows which one",
			s.Volume.Subject(), command, shell.Quote(s.Volume.Name)))
	}
	for _, warning := range s.Warnings {
		list = append(list, fmt.Sprintf("%s: %s", s.Volume.Subject(), warning))
	}
	return list
}

// Summary describes what the test has covered.
func (t Tested) Summary() string {
	if t.Volumes == 0 {
		return fmt.Sprintf("target %s can be opened, but has no backups to test", t.Target)
	}
	return fmt.Sprintf("target %s passed: read %d %% of the data, and restored and compared %s of %s",
		t.Target, t.Percent, plural.Count(t.Files, "file"), plural.Count(t.Volumes, "volume"))
}

// Summary describes the repository that was found or created.
func (a Added) Summary() string {
	switch {
	case a.Created:
		return fmt.Sprintf("target %s was added, with a new, empty repository", a.Name)
	case a.Damaged:
		return fmt.Sprintf("target %s was added; it is damaged, and only %d of its backups can be read", a.Name, a.Backups)
	}
	return fmt.Sprintf("target %s was added; it has %s", a.Name, plural.Count(a.Backups, "backup"))
}
