package native

import (
	"regexp"
	"strings"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const (
	fullAdvice  = `the cluster is full: delete volumes or snapshots, or add a disk (docs/runbooks.md, "The cluster is full")`
	quotaAdvice = "the pool has reached its quota: raise it with `ceph osd pool set-quota`, or delete data"
)

// explainedError replaces the text of an error, and keeps its number.
type explainedError struct {
	text string
	err  error
}

func (e explainedError) Error() string { return e.text }
func (e explainedError) Unwrap() error { return e.err }

// explainFull gives the cause and the next step if a pool has refused a write.
func explainFull(err error) error {
	if text, ok := map[syscall.Errno]string{syscall.ENOSPC: fullAdvice, syscall.EDQUOT: quotaAdvice}[errno(err)]; ok {
		return explainedError{text, err}
	}
	return err
}

// noSpace matches an exception of the manager's Python code for ENOSPC or EDQUOT.
var noSpace = regexp.MustCompile(`: -?(28|122) \(|\[Errno (28|122)]|NoSpace|DiskQuotaExceeded`)

// exceptionError describes a command that has crashed in the manager, which then returns EINVAL and a Python traceback.
func exceptionError(traceback string) error {
	traceback = strings.TrimSpace(traceback)
	if noSpace.MatchString(traceback) {
		return fault.New(fault.Exhausted, "the Ceph manager cannot write, because %s", fullAdvice)
	}
	return fault.New(fault.Unavailable, "the command has failed in the Ceph manager (%s): the manager's log has the details",
		traceback[strings.LastIndex(traceback, "\n")+1:])
}
