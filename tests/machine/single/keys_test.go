package single

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestRescueWithoutKeysPreservesTheExport loses the data directory, rescues the cluster first, and adds the keys later.
func TestRescueWithoutKeysPreservesTheExport(t *testing.T) {
	c := newOnDisks(t, 1)
	keys := filepath.Join(t.TempDir(), "keys")
	reports := func(missing, unexported bool) func(*statusapi.Status) bool {
		return func(st *statusapi.Status) bool {
			return check(st, string(codes.KeysMissing)) == missing && check(st, string(codes.KeysNotExported)) == unexported
		}
	}
	c.must(append([]string{"up"}, c.disks...)...)
	c.must("volume", "create", "secret", "--size", "320MiB", "--parameter", "encrypted=true")
	c.fill("secret")
	c.must("volume", "mount", "secret", c.point)
	c.refused([]string{"on a volume of this cluster"}, "keys", "export", filepath.Join(c.point, "keys"))
	c.must("volume", "umount", "secret")
	c.await("the reminder stays", reports(false, true))
	c.must("keys", "export", keys)
	exported, err := os.ReadFile(keys)
	c.ok(err)
	c.must("down")
	c.ok(os.RemoveAll(c.dir))

	if out, _ := c.run(append([]string{"up"}, c.disks...)...); !strings.Contains(out, "rescue --disk") || strings.Contains(out, "disks wipe") {
		t.Errorf("`up` on the disk of the lost cluster: %s", out)
	}
	c.rescue(c.survey(c.disks...).Token, c.disks...)
	c.await("the status warns of the missing keys, and never requests an export", func(st *statusapi.Status) bool {
		if check(st, string(codes.KeysNotExported)) {
			t.Errorf("the status requests an export: %+v", st.Checks)
		}
		return slices.ContainsFunc(st.Checks, func(c health.Check) bool {
			return c.Code == string(codes.KeysMissing) && c.Severity == health.Warn
		})
	})
	c.refused([]string{"rescue --keys"}, "volume", "mount", "secret", c.point)
	c.refused([]string{"cannot import keys"}, "invite", "--dry-run", "--ceph-addr", "192.0.2.1")
	c.refused([]string{"was not replaced", "rescue --keys"}, "keys", "export", keys, "--overwrite")
	if now, _ := os.ReadFile(keys); !bytes.Equal(now, exported) {
		t.Fatal("the export has changed")
	}
	if out := c.must("keys", "export", keys+"-new"); !strings.Contains(out, "the export is incomplete") {
		t.Errorf("an export without the volume's passphrase: %s", out)
	}

	c.must("down")
	c.rescue(c.survey("--keys", keys).Token, "--keys", keys)
	c.requireContent()
	c.must("keys", "export", keys, "--overwrite")
	c.await("all keys are present and exported", reports(false, false))
}
