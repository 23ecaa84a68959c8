package services

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/backingfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// hasStrayFile reports whether the process of a file-backed OSD writes to a file that is no longer at the OSD's path.
func (ps *Processes) hasStrayFile(id int) (bool, error) {
	r := config.OSDRef(id)
	if p, err := ps.Children.Find(r.Name(), ps.In.Config.Command(r)); err == nil {
		stray, err := backingfile.Find(p.PID, ps.In.Paths.Block(id))
		return stray != nil, err
	}
	return false, nil
}

// fileFault reports an OSD that has worked on a file, and would not find that file at its next start.
func (ps *Processes) fileFault(osd installation.OSDEntry, works bool) (installation.DeadDisk, bool) {
	if osd.UpFrom == 0 || osd.Destroyed() ||
		!slices.ContainsFunc(ps.In.OwnOSDs(), func(o installation.OSDState) bool { return o.UUID == osd.UUID && o.Disk == "" }) {
		return installation.DeadDisk{}, false
	}
	d := installation.DeadDisk{OSD: osd.ID, Label: installation.DiskLabel{File: ps.In.Paths.Block(osd.ID)}, Why: "is missing", Running: works}
	d.Stray, _ = ps.hasStrayFile(osd.ID) // FindStrayFiles logs this error before the OSD is stopped
	if _, err := os.Stat(d.Label.File); errors.Is(err, os.ErrNotExist) {
		return d, true
	}
	d.Why = "was replaced while the OSD was running"
	return d, d.Stray
}

// StrayFiles describes the OSDs that would not find their latest writes after a stop.
type StrayFiles struct {
	names, commands []string
	Unknown         []string // a warning for each OSD whose open files cannot be listed
}

// FindStrayFiles finds the chosen OSDs that still use a deleted file.
func (ps *Processes) FindStrayFiles(chosen func(name string) bool) (found StrayFiles) {
	for _, o := range ps.In.OwnOSDs() {
		name := config.OSDRef(o.ID).Name()
		if o.Disk != "" || !chosen(name) {
			continue
		}
		if stray, err := ps.hasStrayFile(o.ID); err != nil {
			ps.In.Tools.Log.Warn("it is unknown whether the file of an OSD was replaced", "osd", name, logging.KeyError, err)
			found.Unknown = append(found.Unknown, fmt.Sprintf("it is unknown whether the file of %s was replaced: %v", name, err))
		} else if stray {
			found.names = append(found.names, name)
			found.commands = append(found.commands, "`"+verdict.Facts{Dir: ps.In.Dir}.RestoreFileCommand(o.ID)+"`")
		}
	}
	return found
}

func (f StrayFiles) risk() string {
	return "stopping can lose the data of " + strings.Join(f.names, ", ") + ", whose file was moved, deleted or replaced"
}

// Refusal explains why the OSDs must not be stopped, or returns nil.
func (f StrayFiles) Refusal() error {
	if len(f.names) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "%s: first run %s", f.risk(), strings.Join(f.commands, ", "))
}

// CheckStrayFiles refuses a `down` that would lose such writes. It returns warnings if the stop is forced, or if the risk is unknown.
func (ps *Processes) CheckStrayFiles(request supervisorapi.DownRequest) (warnings []string, err error) {
	found := ps.FindStrayFiles(func(string) bool { return !request.Wipe })
	switch refusal := found.Refusal(); {
	case refusal == nil:
		return found.Unknown, nil
	case !request.Force:
		return nil, fmt.Errorf("%w. To stop anyway, add --force", refusal)
	default:
		ps.In.Tools.Log.Warn("forced stop", logging.KeyError, refusal)
		return append(found.Unknown, found.risk()), nil
	}
}
