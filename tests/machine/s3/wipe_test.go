package s3

import (
	"strings"
	"testing"
)

// testWipeListsBuckets writes an object just before `down --wipe`. The confirmation prompt must include that object. The prompt therefore
// cannot use the counts in the status, which are only updated every 15 seconds.
func testWipeListsBuckets(t *testing.T, b *bed) {
	put(t, b.user.client(), b.bucket(t, "precious"), "letter", strings.Repeat("x", 3<<10))
	if out := b.refused(t, "--token", "down", "--wipe"); !strings.Contains(out, "precious: 3 KiB") {
		t.Errorf("the question does not name the bucket and its bytes:\n%s", out)
	}
}
