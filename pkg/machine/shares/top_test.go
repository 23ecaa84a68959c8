package shares

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/share"
)

func TestTopDirectoryAdmitsOnlyTheClientsOfTheShare(t *testing.T) {
	created, closed, readable, sticky := top{0, 0, 0o755}, top{0, share.GID, 0o770}, top{0, share.GID, 0o775}, top{0, share.GID, 0o1777}
	smb, both, nfs := clients{smbWriters: true}, clients{smbWriters: true, nfsReaders: true}, clients{nfsReaders: true, nfsWriters: true}
	for name, c := range map[string]struct {
		before  top
		clients clients
		isNew   bool
		want    top
	}{
		"a new SMB share":                   {created, smb, true, closed},
		"a new SMB share with only readers": {created, clients{}, true, closed},
		"an interrupted request":            {top{0, share.GID, 0o755}, smb, true, closed},
		"other SMB users":                   {closed, smb, false, closed},
		"NFS readers are added":             {closed, both, false, readable},
		"a new NFS share":                   {created, nfs, true, sticky},
		"NFS writers join SMB writers":      {closed, clients{true, true, true}, false, top{0, share.GID, 0o777}},
		"the NFS writers leave again":       {top{0, share.GID, 0o777}, both, false, readable},
		"a new read-only NFS share":         {created, clients{nfsReaders: true}, true, created},
		"SMB writers replace NFS writers":   {sticky, both, false, readable},
		"SMB writers on an existing volume": {created, smb, false, readable},
		"SMB readers on an existing volume": {created, clients{}, false, created},
		"a volume of an older version":      {top{0, 0, 0o777}, nfs, false, top{0, 0, 0o777}},
		"the administrator's mode":          {top{0, 0, 0o750}, nfs, false, top{0, 0, 0o750}},
		"the administrator's owner":         {top{1000, 0, 0o755}, smb, true, top{1000, 0, 0o755}},
	} {
		if got := c.before.admitting(c.clients, c.isNew); got != c.want {
			t.Errorf("%s: got the group %d and the mode %o", name, got.gid, got.mode)
		}
	}
}
