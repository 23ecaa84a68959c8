package native

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

func TestManagerErrorHasNoTraceback(t *testing.T) {
	for last, class := range map[string]error{
		"volumes.fs.exception.MetadataMgrException: -28 (error in write)": fault.Exhausted, "KeyError: 'path'": fault.Unavailable,
	} {
		err := managerError(libcephfs.Error(syscall.EINVAL), "Traceback (most recent call last):\n  File \"module.py\", line 28\n"+last+"\n")
		if !errors.Is(err, class) || strings.Contains(err.Error(), "module.py") {
			t.Errorf("%s: got %v", last, err)
		}
	}
}
