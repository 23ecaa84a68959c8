package cluster

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// TestSharesWithAPromotedVolume gives the second cluster another user, who must be able to change the first one's files.
func TestSharesWithAPromotedVolume(t *testing.T) {
	l := newLab(t, 2)
	home, office := l.m(1), l.m(2)
	for m, user := range map[*machine]string{home: "ann", office: "joe"} {
		m.up("--osds", "1")
		m.setSharePassword("add", user, sharePassword)
	}
	home.connectMirror(office)
	home.holdfast("share", "add", "photos", "--smb", "--write", "ann", "--size", "256MiB")
	home.awaitShares("available")
	office.smb(home.address, "photos", "ann").put("album", "from home")
	home.holdfast("volume", "protect", "photos", "--mirror", "office")
	home.holdfast("mirror", "run", "photos")
	office.refused("standby copy", "share", "add", "photos", "--smb", "--write", "joe")
	office.refused("in use", "mirror", "promote", "photos", "--yes")
	home.moveRemovedShare(office)
	home.off()
	office.holdfast("mirror", "promote", "photos", "--force", "--yes")
	office.awaitCheck(codes.MirrorReleased, true) // joe has ann's ID, so the share is left out
	office.holdfast("mirror", "promote", "photos", "--no-settings", "--yes")
	office.holdfast("share", "add", "photos", "--smb", "--write", "joe")
	joe := office.smb(office.address, "photos", "joe")
	joe.awaitFile("album", "from home")
	joe.put("album", "from the office")
}

// moveRemovedShare shows that the servers of a share leave no session behind, which would block a planned promotion.
func (m *machine) moveRemovedShare(office *machine) {
	m.holdfast("share", "add", "films", "--smb", "--write", "ann", "--nfs", "--read-only", "--allow", labNetwork, "--size", "16MiB")
	m.awaitShares("available")
	m.holdfast("volume", "protect", "films", "--mirror", "office")
	m.holdfast("mirror", "run", "films")
	office.smb(m.address, "films", "ann").put("last", "before the move")
	m.holdfast("share", "remove", "films", "--force")
	office.holdfast("mirror", "promote", "films", "--yes")
	office.holdfast("share", "add", "films", "--smb", "--write", "joe")
	office.smb(office.address, "films", "joe").awaitFile("last", "before the move")
}
