package daemon

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestANodeRemembersItsCrushHostWhenTheClustersFileIsRebuilt(t *testing.T) {
	p := config.Paths{Dir: t.TempDir()}
	for _, step := range []struct {
		hosts map[string]string
		want  string
	}{{nil, "n1.example.org"}, {map[string]string{"n1.example.org": "n1", "n2": "other"}, "n1"}, {nil, "n1"}} {
		if got, err := crushHostOf(p, Cluster{CrushHosts: step.hosts}, "n1.example.org"); err != nil || got != step.want {
			t.Errorf("with %v: got %q, want %q: %v", step.hosts, got, step.want, err)
		}
	}
}
