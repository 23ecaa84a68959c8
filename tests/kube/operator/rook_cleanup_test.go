package operator

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// remnants returns the names of those that are in use, and of those that stay.
func (b bed) remnants(t *testing.T) (all, used, staying []string) {
	t.Helper()
	var report struct {
		Remnants []struct {
			Name, Stays string
			UsedBy      []string `json:"used_by"`
		}
	}
	out, err := b.takeover(t, "", "cleanup", "--dry-run", "--output=json")
	if json.Unmarshal([]byte(out), &report) != nil {
		t.Fatal(err, out)
	}
	for _, r := range report.Remnants {
		all = append(all, r.Name)
		if len(r.UsedBy) > 0 {
			used = append(used, r.Name)
		} else if r.Stays != "" {
			staying = append(staying, r.Name)
		}
	}
	if (err != nil) != (len(used) > 0) {
		t.Errorf("with %v in use: %v", used, err)
	}
	return all, used, staying
}

const credentials = `ceph auth ls 2> /dev/null | grep ^client | grep -v '^client.\(hf-\|bootstrap\)'
	radosgw-admin --rgw-realm s3 user list | grep -v holdfast | tr -d '[]", ' | sort`

func (s *rookStory) cleanup(t *testing.T, b bed) {
	s.fixture.apply(t, b, "remnants.yaml")
	driver := b.namespace + ".rbd.csi.ceph.com"
	b.kubectl(t, "wait", "--for=condition=Ready", "--timeout=2m", "pod/node-files", "pod/toolbox", "pod/"+driver+"-ctrlplugin-0")
	b.inClient(t, `ceph auth get client.crash > /tmp/crash
		ceph --keyring /tmp/crash --name client.crash --watch > /dev/null 2>&1 & echo $! > /tmp/crash.pid`)
	eventually(t, "a refusal for a connection and a pod, but not for ceph-csi's idle connection", func() (bool, string) {
		_, used, _ := b.remnants(t)
		return slices.Equal(used, []string{"client.crash", "secret/rook-ceph-mon"}), strings.Join(used, " ")
	})
	before := b.inClient(t, credentials)
	if out, err := b.takeover(t, "", "cleanup", "--yes"); err == nil {
		t.Fatal("cleanup has removed what is in use:", out)
	}
	wantSame(t, "the list of users", before, b.inClient(t, credentials))
	b.kubectl(t, "delete", "pod/toolbox")
	b.inClient(t, "kill $(cat /tmp/crash.pid)")

	_, _ = b.takeover(t, "removing client.csi-rbd-node.1", "cleanup", "--yes")
	_, _ = b.takeover(t, "removing node/node-b", "cleanup", "--yes")
	t.Log(b.mustTakeOver(t, "cleanup", "--yes"))
	all, _, staying := b.remnants(t)
	if !slices.Equal(all, staying) || !slices.Contains(staying, "driver.csi.ceph.io/"+driver) ||
		!slices.Contains(staying, "customresourcedefinition/drivers.csi.ceph.io") {
		t.Fatalf("before Helm's release is uninstalled, %v are left, and %v stay", all, staying)
	}
	want := []string{"client.admin", "client.rgw.s3", "client.writer", "ann", "obc-photos"}
	if diff := cmp.Diff(want, strings.Fields(b.inClient(t, credentials))); diff != "" {
		t.Errorf("the users: %s", diff)
	}
	if files := b.kubectl(t, "exec", "node-files", "--", "ls", "/rook"); files != "other" {
		t.Errorf("the node still has %q", files)
	}

	b.kubectl(t, "delete", "driver.csi.ceph.io/"+driver) // as `helm uninstall` would
	b.mustTakeOver(t, "cleanup", "--yes")
	left := b.kubectl(t, "get", "customresourcedefinitions,csidrivers,deployments,secrets,configmaps", "--output=name")
	for _, part := range []string{"ceph.rook.io", "csi.ceph.", "rook-ceph-operator", "secret/rook-ceph-mon\n", "mons-keyring", "rook-csi-"} {
		if strings.Contains(left, part) {
			t.Errorf("%q is left:\n%s", part, left)
		}
	}
	if all, _, _ := b.remnants(t); len(all) > 0 {
		t.Errorf("%v are left", all)
	}
	b.kubectl(t, "wait", "holdfast,objectbucketclaims", "--all", "--for=condition=Ready", "--timeout=2m")
}

func rotateS3Key(t *testing.T, b bed) {
	b.kubectl(t, "create", "secret", "generic", "new-key", "--from-literal=id=NEW", "--from-literal=secret=new-secret")
	b.kubectl(t, "patch", "cephobjectstoreusers.holdfast.io/ann", "--type=merge",
		`--patch={"spec": {"keys": [{"accessKeyRef": {"name": "new-key", "key": "id"}, "secretKeyRef": {"name": "new-key", "key": "secret"}}]}}`)
	b.kubectl(t, "wait", "secret/rook-ceph-object-user-s3-ann", "--for=jsonpath={.data.AccessKey}=TkVX", "--timeout=2m")
}
