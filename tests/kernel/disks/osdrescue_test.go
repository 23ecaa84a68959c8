//go:build umlguest

package disks

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
)

// checkRescueUnlocks sends a rescue pod's handler a wrong key for a closed OSD, and then the right one.
func checkRescueUnlocks(t *testing.T, n *osd.Node, uuid string) {
	t.Helper()
	key, err := n.Cluster.Mon(t.Context(), map[string]any{"prefix": "config-key get", "key": osd.EncryptionKeyName(uuid)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	node := &rescue.Node{FSID: n.FSID, Paths: n.Paths, Runner: n.Run, OSDs: rescue.OSDs(n.Disks, n.FSID)}
	for i, key := range [][]byte{[]byte("wrong"), bytes.TrimSpace(key)} {
		body, _ := json.Marshal(map[string][]byte{uuid: key})
		response := httptest.NewRecorder()
		node.Handler().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/unlock", bytes.NewReader(body)))
		list, err := node.OSDs(t.Context())
		if err != nil || response.Code != http.StatusOK || len(list) != 1 || (list[0].Device != "") != (i == 1) {
			t.Fatalf("key %d: %s: %+v, %v", i, response.Body, list, err)
		}
	}
}
