package shareserver

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/smbfiles"
)

// This file describes what the clients of a share cannot do.

// version is a program's major and minor version. An unknown version counts as old.
type version [2]int

var versionNumber = regexp.MustCompile(`(?:Version |= V)(\d+)\.(\d+)`)

func parseVersion(output []byte) (v version) {
	if found := versionNumber.FindSubmatch(output); found != nil {
		v[0], _ = strconv.Atoi(string(found[1])) // too many digits give the largest number
		v[1], _ = strconv.Atoi(string(found[2]))
	}
	return v
}

func readVersion(ctx context.Context, program, flag string) version {
	out, _ := run(ctx, command.Cmd{Name: program, Args: []string{flag}}) // the version stays unknown
	return parseVersion(out)
}

func (v version) isBefore(major, minor int) bool {
	return slices.Compare(v[:], []int{major, minor}) < 0
}

const (
	// NFS-Ganesha has no option for this. 9.11 has fixed it: nfs-ganesha/nfs-ganesha#1385.
	delegationLimit = "with Linux 6.19 or later, this NFS-Ganesha causes \"Remote I/O error\". Before you mount, run this as root on such " +
		"a client: `echo options nfsv4 directory_delegations=N > /etc/modprobe.d/holdfast-nfs.conf; modprobe nfsv4; " +
		"echo N > /sys/module/nfsv4/parameters/directory_delegations`"
	// Ceph keeps such files outside of the volume's path. With a right to read there, a client could guess the handles of other
	// volumes' files.
	nfsDeletedFolderLimit = "in .snap, NFS clients cannot read the files of a folder that has since been deleted: copy them from the .snap " +
		"of a mount or a pod, or from a clone of the snapshot"
	smbDeletedFolderLimit = "with this Samba, Previous Versions cannot open the files of a folder that has since been deleted or renamed: " +
		"create an empty folder of that name first, or copy them from the share's hidden folder .snap"
	nfsEarlierLimit = "the snapshots from before the volume's rollback are not in .snap: `holdfast volume clone --from-snapshot` opens them"
)

// advise adds the limits and the warnings to the status of one of a share's protocols.
func (s *server) advise(status share.Status, m *mount, p share.Protocol, spec Spec) share.Status {
	limit := func(applies bool, text string) {
		if applies {
			status.Limits = append(status.Limits, text)
		}
	}
	limit(true, m.share.LockLimit(p))
	free, isKnown := spec.Free[m.last.pool]
	if p == share.NFS {
		limit(s.ganesha.version.isBefore(9, 11), delegationLimit)
		limit(true, nfsDeletedFolderLimit)
		limit(len(m.share.Volume.Earlier) > 0, nfsEarlierLimit)
		limit(isKnown && free < m.last.space.Free && !m.share.NFS.ReadOnly,
			"NFS clients see more free space than the cluster has, so they can fill it, which stops all volumes: add a disk in time")
		return status
	}
	limit(s.samba.version.isBefore(4, 19), smbDeletedFolderLimit)
	limit(isKnown && free < m.last.space.Free, "the cluster has less free space than the volume, so SMB clients see the cluster's")
	if m.watcher == nil {
		return status
	}
	status.Warnings, status.IsPrepared = m.watcher.Warnings(), m.last.scope != smbfiles.NoFiles
	status.OpensPrivateFiles = m.last.scope == smbfiles.AllFiles
	status.IsUnprepared = !status.IsPrepared && (m.last.preparation == undecided || m.last.preparation == prepareIfEmpty)
	limit(m.watcher.IsPreparing(), "the existing files are being checked; until then, some may be closed to the writers")
	if !isKnown && time.Since(m.started) > 3*probeInterval { // Ceph has no statistics just after its start
		status.Warnings = append(status.Warnings, "the cluster's free space is unknown, so SMB clients may see more than it has")
	}
	if err := m.versionsProblem(); err != nil {
		status.Warnings = append(status.Warnings, fmt.Sprintf("some Previous Versions may be missing: %v", err))
	}
	return status
}
