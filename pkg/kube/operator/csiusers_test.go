package operator

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

func TestAPoolThatAnAdministratorAddedToTheCSIUsersIsKept(t *testing.T) {
	m := &cannedMonitors{responses: map[string]string{
		"fs ls": `[{"name": "new"}]`, "osd dump": "{}", "osd crush rule dump": "[]", "auth get-or-create-key": "{}",
		"auth get": `[{"caps": {"osd": "profile rbd pool=rbd, profile rbd pool=byhand, profile rbd pool=shared namespace=team, allow *"}}]`,
	}}
	if err := bed(t).resources.EnsureCSIUsers(t.Context(), &resources.Connection{Cluster: m}); err != nil || len(m.sent) != 2 {
		t.Fatalf("sent %q, %v", m.sent, err)
	}
	for _, caps := range m.sent {
		// A grant for one namespace must not be widened to the whole pool.
		const want = "osd profile rbd pool=byhand, profile rbd pool=rbd, profile rbd pool=shared namespace=team, "
		if !strings.Contains(caps, want) || !strings.Contains(caps, "fsname=new") || strings.Contains(caps, "allow *") {
			t.Error(caps)
		}
	}
}
