package supervisor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/backingfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// hasStrayFile reports whether the process of a file-backed OSD writes to a file that is no longer at the OSD's path.
func (ps *processes) hasStrayFile(id int) (bool, error) {
	r := config.OSDRef(id)
	if p, err := ps.children.Find(r.Name(), ps.config.Command(r)); err == nil {
		stray, err := backingfile.Find(p.PID, ps.paths.Block(id))
		return stray != nil, err
	}
	return false, nil
}

// fileFault reports an OSD that has worked on a file, and would not find that file at its next start.
func (ps *processes) fileFault(osd osdEntry, works bool) (deadDisk, bool) {
	if osd.UpFrom == 0 || osd.Destroyed() ||
		!slices.ContainsFunc(ps.ownOSDs(), func(o OSDState) bool { return o.UUID == osd.UUID && o.Disk == "" }) {
		return deadDisk{}, false
	}
	d := deadDisk{osd: osd.ID, label: diskLabel{file: ps.paths.Block(osd.ID)}, why: "is missing", running: works}
	d.stray, _ = ps.hasStrayFile(osd.ID) // findStrayFiles logs this error before the OSD is stopped
	if _, err := os.Stat(d.label.file); errors.Is(err, os.ErrNotExist) {
		return d, true
	}
	d.why = "was replaced while the OSD was running"
	return d, d.stray
}

// strayFiles describes the OSDs that would not find their latest writes after a stop.
type strayFiles struct {
	names, commands []string
	unknown         []string // a warning for each OSD whose open files cannot be listed
}

func (ps *processes) findStrayFiles(chosen func(name string) bool) (found strayFiles) {
	for _, o := range ps.ownOSDs() {
		name := config.OSDRef(o.ID).Name()
		if o.Disk != "" || !chosen(name) {
			continue
		}
		if stray, err := ps.hasStrayFile(o.ID); err != nil {
			ps.tools.Log.Warn("it is unknown whether the file of an OSD was replaced", "osd", name, logging.KeyError, err)
			found.unknown = append(found.unknown, fmt.Sprintf("it is unknown whether the file of %s was replaced: %v", name, err))
		} else if stray {
			found.names = append(found.names, name)
			found.commands = append(found.commands, "`"+facts{dir: ps.dir}.restoreFileCommand(o.ID)+"`")
		}
	}
	return found
}

func (f strayFiles) risk() string {
	return "stopping can lose the data of " + strings.Join(f.names, ", ") + ", whose file was moved, deleted or replaced"
}

func (f strayFiles) refusal() error {
	if len(f.names) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "%s: first run %s", f.risk(), strings.Join(f.commands, ", "))
}

// checkStrayFiles refuses a `down` that would lose such writes. It returns warnings if the stop is forced, or if the risk is unknown.
func (ps *processes) checkStrayFiles(request supervisorapi.DownRequest) (warnings []string, err error) {
	found := ps.findStrayFiles(func(string) bool { return !request.Wipe })
	switch refusal := found.refusal(); {
	case refusal == nil:
		return found.unknown, nil
	case !request.Force:
		return nil, fmt.Errorf("%w. To stop anyway, add --force", refusal)
	default:
		ps.tools.Log.Warn("forced stop", logging.KeyError, refusal)
		return append(found.unknown, found.risk()), nil
	}
}

func sendWarnings(send func(supervisorapi.Event) error, warnings []string) {
	for _, warning := range warnings {
		_ = send(supervisorapi.Event{State: supervisorapi.EventNote, Text: "warning: " + warning}) // the client may have disconnected
	}
}

func (f facts) restoreFileCommand(osd int) string {
	return f.command("osd", "restore-file", strconv.Itoa(osd))
}
