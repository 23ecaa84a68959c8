package daemon

import (
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

// StoreArguments returns the arguments that protect the data of an OSD in a pod. A value in the central configuration takes precedence.
func StoreArguments(p config.Paths, r config.Ref) (args []string) {
	_, noDB := os.Lstat(filepath.Join(p.Data(r), config.DBLink))
	for _, o := range sizing.DeferredWriteDefaults(noDB == nil) {
		args = append(args, o.DefaultArgument())
	}
	return args
}
