package supervisor

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// openVolumeChecks reports the mounted volumes that have the unsafe defaults of older versions.
func (f facts) openVolumeChecks() (list []health.Check) {
	for _, m := range f.mounts {
		if m.State != csiclient.MountWorks || len(m.Targets) == 0 {
			continue
		}
		add := func(problem, action string) {
			list = append(list, health.Check{
				Code: string(codes.VolumeOpen), Severity: health.Info, Action: action,
				Message: fmt.Sprintf("volume %q at %s: %s; %s", m.Volume.Name, m.Targets[0], problem, action),
			})
		}
		if m.IsOpenToAll {
			add("every local account can delete the files in its root",
				fmt.Sprintf("run `chmod o-w %[1]s`; if other accounts or NFS clients create files there, run `chmod +t %[1]s`",
					shell.Quote(m.Targets[0])))
		}
		if m.HasUnrequestedSetuid {
			mount := f.command(slices.Concat([]string{"volume", "mount", m.Volume.Name, m.Targets[0]}, m.Flags)...)
			add("setuid programs and device files take effect, whoever has written them",
				fmt.Sprintf("run `%s`, then `%s`; if they are needed, run only `%[2]s --allow-setuid`",
					f.command("volume", "umount", m.Volume.Name), mount))
		}
	}
	return list
}
