package connect

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

func TestUserCertificateExpiryIsReported(t *testing.T) {
	now, id := time.Now(), pki.Identity{Role: pki.Admin, Name: "uma"}
	for want, left := range map[string]time.Duration{"": pki.Soon, "certificate expires (": time.Hour, "certificate has expired (": 0} {
		got := certExpiryWarning("/etc/holdfast/admin", id, now.Add(left), now)
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%v before the end: %q", left, got)
		}
		if got != "" && !strings.Contains(got, "certificate /etc/holdfast/admin --ca DIR --role admin --name uma`") {
			t.Errorf("no next step: %q", got)
		}
	}
}
