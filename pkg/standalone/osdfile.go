package standalone

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/osdfile"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// hasStrayFile reports whether the process of a file-backed OSD writes to a file that is no longer at the OSD's path.
func (s *Supervisor) hasStrayFile(id int) (bool, error) {
	r := daemon.OSDRef(id)
	if p, err := process.Find(s.recordOf(r.Name()), s.config.Command(r)); err == nil {
		stray, err := osdfile.Find(p.PID, s.paths.Block(id))
		return stray != nil, err
	}
	return false, nil
}

// fileFault reports an OSD that has worked on a file, and would not find that file at its next start.
func (s *Supervisor) fileFault(osd osdEntry, works bool) (deadDisk, bool) {
	if osd.UpFrom == 0 || osd.Destroyed() ||
		!slices.ContainsFunc(s.ownOSDs(), func(o OSDState) bool { return o.UUID == osd.UUID && o.Disk == "" }) {
		return deadDisk{}, false
	}
	d := deadDisk{osd: osd.ID, label: diskLabel{file: s.paths.Block(osd.ID)}, why: "is missing", running: works}
	d.stray, _ = s.hasStrayFile(osd.ID) // checkStrayFiles reports this error before the OSD is stopped
	if _, err := os.Stat(d.label.file); errors.Is(err, os.ErrNotExist) {
		return d, true
	}
	d.why = "was replaced while the OSD was running"
	return d, d.stray
}

// checkStrayFiles refuses a stop after which an OSD would not find its latest writes. A forced stop only warns.
func (s *Supervisor) checkStrayFiles(request localapi.DownRequest, send func(localapi.Event) error) error {
	var names, commands []string
	for _, o := range s.ownOSDs() {
		if o.Disk != "" || request.Wipe {
			continue
		}
		if stray, err := s.hasStrayFile(o.ID); err != nil {
			text := fmt.Sprintf("warning: it is unknown whether the file of %s was replaced: %v", daemon.OSDRef(o.ID).Name(), err)
			_ = send(localapi.Event{State: localapi.EventNote, Text: text}) // the client may have disconnected
		} else if stray {
			names = append(names, daemon.OSDRef(o.ID).Name())
			commands = append(commands, "`"+facts{dir: s.dir}.restoreFileCommand(o.ID)+"`")
		}
	}
	if len(names) == 0 {
		return nil
	}
	risk := fmt.Sprintf("stopping can lose the data of %s, whose file was moved, deleted or replaced", strings.Join(names, ", "))
	if request.Force {
		s.tools.Log.Warn("forced stop of OSDs whose files were moved, deleted or replaced", "osds", names)
		_ = send(localapi.Event{State: localapi.EventNote, Text: "warning: " + risk}) // the client may have disconnected
		return nil
	}
	return fault.New(fault.Precondition, "%s: first run %s. To stop anyway, add --force", risk, strings.Join(commands, ", "))
}

func (f facts) restoreFileCommand(osd int) string {
	return f.command("osd", "restore-file", strconv.Itoa(osd))
}
