package backups

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestThePageShowsNoTextOfATenantAndNoSuspendedSchedule(t *testing.T) {
	var p v1alpha1.VolumeProtection
	p.Namespace, p.Name, p.Spec.Backups = "shop", "nightly", &v1alpha1.RetentionRule{Daily: 7}
	p.Status.Claims = []v1alpha1.ProtectedClaim{{Name: "db", BackupFailure: &v1alpha1.BackupFailure{Message: "TENANT"}}}
	suspended := p
	suspended.Spec.Suspend = true
	rows := rowsOf([]v1alpha1.VolumeProtection{p, suspended})
	if rows[0].Volume != "shop/db" || rows[0].Backups != "daily=7" || rows[0].Error == "" || rows[1].Backups != "none" ||
		strings.Contains(fmt.Sprint(rows), "TENANT") {
		t.Errorf("got %+v", rows)
	}
}
