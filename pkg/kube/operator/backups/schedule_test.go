package backups

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// The backups take longer than their period, so one is always due.
func TestSlowAndFailingBackupsBlockNeitherOtherClaimsNorTheTest(t *testing.T) {
	now := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
	p := &protection{Controller: &Controller{Now: func() time.Time { return now }}, object: &v1alpha1.VolumeProtection{
		Spec:   v1alpha1.VolumeProtectionSpec{Backups: &v1alpha1.RetentionRule{Hourly: 24}, Repository: &v1alpha1.BackupRepository{}},
		Status: v1alpha1.VolumeProtectionStatus{Claims: []v1alpha1.ProtectedClaim{{Name: "failing"}, {Name: "a"}, {Name: "b"}}},
	}}
	p.updateLateness()
	runs := map[string]int{}
	for range 21 * 24 {
		r := p.begin(nextRun(p.object, now))
		name := r.Claims[0]
		if r.Action == backupjob.Test {
			name = "test"
		}
		runs[name]++
		now = now.Add(time.Hour)
		p.record(run{BackupRun: r}, &backupjob.Report{Done: name != "failing", ID: "id"})
	}
	if runs["test"] != 3 || min(runs["a"], runs["b"], runs["failing"]) < 100 {
		t.Errorf("the runs of three weeks are %v", runs)
	}
}

func TestTheCRDHasTheLimitsOfRetention(t *testing.T) {
	crd, err := os.ReadFile("../../../../deploy/crd/holdfast.io_volumeprotections.yaml")
	must(t, err)
	text := strings.Join(strings.Fields(string(crd)), " ")
	for _, want := range []string{"<= " + strconv.Itoa(retention.MaxSnapshots) + " ", "maximum: " + strconv.Itoa(retention.MaxCount) + " "} {
		if !strings.Contains(text, want) {
			t.Errorf("the CRD lacks %q", want)
		}
	}
}
