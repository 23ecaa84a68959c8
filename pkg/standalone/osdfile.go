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
	"github.com/holdfast-storage/holdfast/pkg/obs"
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
	d.stray, _ = s.hasStrayFile(osd.ID) // strayFileRisk logs this error before the OSD is stopped
	if _, err := os.Stat(d.label.file); errors.Is(err, os.ErrNotExist) {
		return d, true
	}
	d.why = "was replaced while the OSD was running"
	return d, d.stray
}

// strayFileRisk returns an error if one of the chosen OSDs would not find its latest writes after a stop.
func (s *Supervisor) strayFileRisk(chosen func(name string) bool) error {
	var names, commands []string
	for _, o := range s.ownOSDs() {
		name := daemon.OSDRef(o.ID).Name()
		if o.Disk != "" || !chosen(name) {
			continue
		}
		if stray, err := s.hasStrayFile(o.ID); err != nil {
			s.tools.Log.Warn("it is unknown whether the file of an OSD was replaced", "osd", name, obs.KeyError, err)
		} else if stray {
			names, commands = append(names, name), append(commands, "`"+facts{dir: s.dir}.restoreFileCommand(o.ID)+"`")
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "stopping can lose the data of %s, whose file was moved, deleted or replaced: first run %s",
		strings.Join(names, ", "), strings.Join(commands, ", "))
}

// checkStrayFiles refuses a `down` that has such a risk. A forced stop only warns.
func (s *Supervisor) checkStrayFiles(request localapi.DownRequest, send func(localapi.Event) error) error {
	risk := s.strayFileRisk(func(string) bool { return !request.Wipe })
	if risk == nil {
		return nil
	}
	if !request.Force {
		return fmt.Errorf("%w. To stop anyway, add --force", risk)
	}
	s.tools.Log.Warn("forced stop", obs.KeyError, risk)
	warning, _, _ := strings.Cut(risk.Error(), ": ")
	_ = send(localapi.Event{State: localapi.EventNote, Text: "warning: " + warning}) // the client may have disconnected
	return nil
}

func (f facts) restoreFileCommand(osd int) string {
	return f.command("osd", "restore-file", strconv.Itoa(osd))
}
