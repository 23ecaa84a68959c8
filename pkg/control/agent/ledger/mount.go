package ledger

import (
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// CheckMount rejects a mount point that would hide the directory with the plans. The plans and their journals are needed to start the stack
// after a boot.
func (l Ledger) CheckMount(mount, stack string) error {
	if mount == "" || !pathid.Within(l.Dir, mount) {
		return nil
	}
	return fault.New(fault.Invalid,
		"--mount %s: this mount would hide the plans in %s, which are needed to start the storage stack after a reboot. "+
			"Mount the stack elsewhere, such as at /srv/%s, and use a subdirectory: `holdfast up --data-dir /srv/%s/holdfast` creates a "+
			"cluster there",
		mount, l.Dir, stack, shell.Quote(stack))
}
