package volumeapi

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// transientMark is part of the name of a snapshot that lives only as long as its session.
const transientMark = "once-"

// ExportSnapshot describes a snapshot taken by an export. The description is encoded in the snapshot's name, because the snapshot is the
// only trace of an export if both the export command and the CSI services are killed.
type ExportSnapshot struct {
	Taken time.Time // zero for names written by earlier versions
	// Transient means that the export cannot resume, and the snapshot is removed when the session closes.
	Transient bool
}

// Name returns the snapshot's name. The argument distinguishes the name from those of other snapshots, and must not contain a dash.
func (s ExportSnapshot) Name(unique string) string {
	prefix := SnapshotPrefix
	if s.Transient {
		prefix += transientMark
	}
	return fmt.Sprintf("%s%s-%d", prefix, unique, s.Taken.Unix())
}

// ParseExportSnapshot parses a snapshot's name. ok is false if the snapshot is not from an export.
func ParseExportSnapshot(name string) (s ExportSnapshot, ok bool) {
	rest, ok := strings.CutPrefix(name, SnapshotPrefix)
	if !ok {
		return s, false
	}
	rest, s.Transient = strings.CutPrefix(rest, transientMark)
	unique, seconds, dated := strings.Cut(rest, "-")
	if !dated {
		return s, len(unique) == 12 // earlier versions wrote twelve random characters
	}
	n, err := strconv.ParseInt(seconds, 10, 64)
	s.Taken = time.Unix(n, 0)
	return s, err == nil && len(seconds) >= 10
}
