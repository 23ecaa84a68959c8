package certstore

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme/acmetest"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// The renewal needs the account, the hook and the settings that the released program stored.
func TestAnACMECertificateOfTheReleasedVersionIsRenewed(t *testing.T) {
	tier.Long(t)
	ca, dir := acmetest.Start(t, false), scratch.Dir(t, "acme")
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	state, err := os.ReadFile("../supervisor/installation/testdata/released/cluster.json")
	must(t, err, os.WriteFile(filepath.Join(dir, "cluster.json"), state, 0o644))
	order := exec.CommandContext(t.Context(), filepath.Join(released.ProgramsOf(t, released.Third), "holdfast"), "--data-dir", dir,
		"ui", "certificate", "hook.example.org", "--agree-tos", "--hook", script(t, filepath.Join(t.TempDir(), "hook"), setTXT(ca)),
		"--acme-directory", ca.Settings.Directory, "--acme-ca", ca.Settings.CAFile,
		"--resolver", ca.Settings.Resolver, "--name-server", ca.Settings.NameServers[0])
	if out, err := order.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	s := Store{dir}
	first := s.reportAt(UI, time.Now())
	if len(first.Names) != 1 || first.Names[0] != "hook.example.org" || first.Problem != "" {
		t.Fatalf("the released certificate: %+v", first)
	}
	must(t, s.Renew(t.Context(), UI, command.System{}, func(string) {}, time.Now().Add(61*day)), s.Follow(UI, time.Now()))
	if now := s.reportAt(UI, time.Now()); now.Fingerprint == first.Fingerprint || now.Problem != "" {
		t.Errorf("after the renewal: %+v", now)
	}
}
