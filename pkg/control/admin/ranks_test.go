package admin

import "testing"

func TestStandbyReplayWaitsWhileAStandbyCanReplaceALaggyServer(t *testing.T) {
	const filesystems = `"filesystems": [{"mdsmap": {"fs_name": "cephfs", "max_mds": 2, "in": [0, 1], "info": {
		"gid_1": {"name": "a", "rank": 0, "state": "up:active"},
		"gid_2": {"name": "b", "rank": 1, "state": "up:active", "laggy_since": "2027-01-03T09:00:00.000000+0000"}}}}]`
	for standbys, waits := range map[string]bool{`[{"name": "c"}]`: true, `[]`: false} {
		c := newMonitors(map[string]string{"fs dump": `{"standbys": ` + standbys + `, ` + filesystems + `}`})
		c.store[ranksKey] = `{"cephfs": {"active": 2, "replay": true}}`
		if err := RestoreRanks(t.Context(), c); err != nil || (len(c.sent) == 0) != waits {
			t.Errorf("with the standbys %s, it sent %q: %v", standbys, c.sent, err)
		}
	}
}
