package osd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// keyRelease is the key of Releases.Opened in a label.
const keyRelease = "holdfast_release"

// Releases are the Ceph releases that an OSD's label records. An unknown release is 0.
type Releases struct {
	Required int // require_osd_release, when the OSD last ran
	Opened   int // the newest release that has opened the store; only an Attached OSD has it
}

// ReadReleases reads the label of an unlocked device.
func ReadReleases(ctx context.Context, run command.Runner, device string) (r Releases, err error) {
	var labels map[string]map[string]any
	result, err := run.Run(ctx, command.Cmd{Name: "ceph-bluestore-tool", Args: []string{"show-label", "--dev", device}})
	if err != nil || json.Unmarshal(result.Stdout, &labels) != nil { // the output can contain a key, so no error may include it
		return r, fmt.Errorf("ceph-bluestore-tool cannot read the label of %s", device)
	}
	r.Required, _ = strconv.Atoi(fmt.Sprint(labels[device]["require_osd_release"]))
	r.Opened, _ = strconv.Atoi(fmt.Sprint(labels[device][keyRelease]))
	return r, nil
}

// WhyNot returns why a version of Ceph must not open the store, or "".
func (r Releases) WhyNot(v config.Version) string {
	return v.WhyNotAfter(cmp.Or(r.Required, r.Opened), max(r.Required, r.Opened))
}

// admitRelease is daemon.AdmitRelease for an OSD that has no directory on a node.
func (a Attached) admitRelease(ctx context.Context, device string) error {
	installed, err := config.Installed(ctx, a.Run)
	if err != nil {
		return err
	}
	recorded, err := ReadReleases(ctx, a.Run, device)
	if err != nil {
		return err
	}
	if reason := recorded.WhyNot(installed); reason != "" {
		return fault.New(fault.Precondition, "refusing to open the store of %s: %s", name(a.ID), reason)
	}
	if recorded.Opened == installed.Major {
		return nil
	}
	return a.node().dbDevices().setLabelKey(ctx, device, keyRelease, strconv.Itoa(installed.Major))
}
