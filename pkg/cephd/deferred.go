package cephd

import (
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/sizing"
)

// StoreArguments returns the arguments that protect the data of an OSD in a pod. A value in the central configuration takes precedence.
func StoreArguments(p daemon.Paths, r daemon.Ref) (args []string) {
	_, noDB := os.Lstat(filepath.Join(p.Data(r), daemon.DBLink))
	for _, o := range sizing.DeferredWriteDefaults(noDB == nil) {
		args = append(args, o.DefaultArgument())
	}
	return args
}
