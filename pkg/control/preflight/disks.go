package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// inUse lists the reason codes that indicate that a disk is currently in use.
var inUse = []storage.ReasonCode{storage.ReasonMounted, storage.ReasonSwap, storage.ReasonHeld, storage.ReasonBusy}

// judgeDisks returns one finding for all blank disks together, and a separate finding for each other disk. It also returns two counts: the
// disks that can get an OSD, and the disks that can get or already have an OSD.
func judgeDisks(disks []storage.Disk, root bool) (findings []Finding, blank, all int) {
	var free, hidden []string
	var size storage.Bytes
	for _, d := range disks {
		switch {
		case d.Because(storage.ReasonKind): // loop devices, CD drives, md, ...
		case d.Free():
			free, size = append(free, fmt.Sprintf("%s (%s)", d.Name, d.Size.Decimal())), size+d.Size
		case !root && d.Because(storage.ReasonUnknown):
			hidden = append(hidden, d.Name)
		default:
			findings = append(findings, judgeDisk(d))
			if d.Because(storage.ReasonCeph) {
				all++
			}
		}
	}
	if len(hidden) > 0 {
		findings = append(findings, Finding{"disks", Unknown, "only root can inspect " + plural.List(hidden, maxListed), "run it with sudo"})
	}
	blank = len(free)
	switch {
	case blank > 0:
		text := fmt.Sprintf("%d blank, %s: %s", blank, size.Decimal(), plural.List(free, maxListed))
		findings = append(findings, Finding{"disks", OK, text, ""})
	case len(hidden) == 0:
		findings = append(findings, Finding{
			"disks", Warning, "no blank disk found", "add or wipe a disk; `holdfast up` can also store its data in files",
		})
	}
	return findings, blank, all + blank
}

// judgeDisk evaluates a disk that is not free.
func judgeDisk(d storage.Disk) Finding {
	f := Finding{"disk " + d.Name, OK, d.Size.Decimal() + ", will not be used: " + reason(d, inUse), ""}
	switch {
	case hasReason(d, inUse):
	case d.Because(storage.ReasonUnknown):
		f.Verdict, f.Do = Warning, "check the disk's cables and `dmesg`: Holdfast does not use unresponsive disks"
	case d.Because(storage.ReasonCeph) || d.HasUnknownContents():
		f.Verdict, f.Do = Warning, "find out what uses this disk: it may belong to a running cluster, or to a program that Holdfast does not know"
	case d.ID != "" && slices.ContainsFunc(d.Reasons, func(r storage.Reason) bool { return r.Code.Wipeable() }):
		f.Verdict, f.Do = Warning, fmt.Sprintf("if the disk's contents are not needed, run holdfast disks wipe %s", shell.Quote(string(d.ID)))
	}
	return f
}

func hasReason(d storage.Disk, codes []storage.ReasonCode) bool {
	return slices.ContainsFunc(codes, d.Because)
}

// reason returns the first of the disk's reasons whose code is in the given list, or else the disk's most important reason.
func reason(d storage.Disk, first []storage.ReasonCode) string {
	if len(d.Mounts) > 0 { // one mount point is enough; a container has many more
		return "mounted at " + slices.MinFunc(d.Mounts, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	}
	for _, r := range d.Reasons {
		if slices.Contains(first, r.Code) {
			return r.Message
		}
	}
	return strings.TrimSpace(d.Reasons[0].Message)
}
