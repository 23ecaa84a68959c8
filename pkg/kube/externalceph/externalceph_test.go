package externalceph

import (
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestGrantsAreOnlyAdded(t *testing.T) {
	current := config.Caps{"osd": "profile rbd pool=old", "mds": "allow rwp"}
	got := withGrants(current, config.Caps{"osd": "profile rbd pool=new, , profile rbd pool=old", "mgr": ""})
	if want := (config.Caps{"osd": "profile rbd pool=old, profile rbd pool=new", "mds": "allow rwp"}); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestRealCephIsPreparedStepByStep(t *testing.T) {
	tier.System(t)
	ceph := realceph.Own(t, scratch.Dir(t, "external"), "--no-csi")
	ceph.Commands(t, "auth rm "+config.Provisioner, "auth rm "+config.Node, "osd pool create other 8",
		"config set mon mon_allow_pool_delete true", "osd pool rm .holdfast .holdfast --yes-i-really-really-mean-it")
	tool := commands.Tool{Runner: command.System{}, Flags: []string{"--conf=" + filepath.Join(ceph.Dir, "ceph.conf")}}
	run := func(volumes config.Volumes, isDryRun bool) (Access, error) {
		return Setup{Ceph: tool, Volumes: volumes, DryRun: isDryRun, Report: func(step string) { t.Log(step) }}.Run(t.Context())
	}
	if _, err := run(config.Volumes{Pools: []string{"typo"}}, false); !errors.Is(err, fault.NotFound) {
		t.Errorf("a missing pool: %v", err)
	}
	if _, err := run(config.FirstVolumes(), true); err != nil || strings.Contains(ceph.Tool(t, "ceph", "auth", "ls"), config.Node+"\n") {
		t.Fatalf("the dry run has failed, or has created a user: %v", err)
	}
	first, err := run(config.Volumes{Pools: []string{"other"}}, false)
	if err != nil || first.FSID == "" || len(first.Monitors) == 0 || !strings.Contains(ceph.Tool(t, "ceph", "osd", "lspools"), ".holdfast") {
		t.Fatalf("%+v, %v", first, err)
	}
	second, err := run(config.FirstVolumes(), false)
	if err != nil || first.Existed || !second.Existed || second.Users[config.Node].Key.Reveal() != first.Users[config.Node].Key.Reveal() {
		t.Fatalf("the repetition has failed, or has changed the key: %v", err)
	}
	for _, want := range []string{"pool=other", "pool=rbd", "allow rw fsname=cephfs path=/volumes"} {
		if caps := ceph.Tool(t, "ceph", "auth", "get", config.Node); !strings.Contains(caps, want) {
			t.Errorf("the node's user lacks %q", want)
		}
	}
	if !strings.Contains(ceph.Tool(t, "ceph", "auth", "get", config.Provisioner), "allow rwps fsname=cephfs path=/volumes") {
		t.Error("the provisioner has not got the caps to copy CephFS volumes")
	}
}
