package rescue

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

// errRelease aborts a collection if the installed Ceph release must not open an OSD's store. Skipping that OSD would be wrong, because an
// image with the right release can read it.
var errRelease = errors.New("set spec.cephVersion.image to an image with the cluster's Ceph release")

// examineStores adds the monitors' stores to report. Ceph's tools write to any store that they open, so examineStores never opens a store
// with the wrong release.
func (n *Node) examineStores(ctx context.Context, monitors []config.Ref, keepRelease bool, report *Report) error {
	installed, err := config.Installed(ctx, n.Runner)
	if err != nil {
		return err
	}
	newest, err := daemon.NewestRelease(n.Paths)
	if err != nil {
		return err
	}
	if report.NewerRelease = installed.WhyNotAfter(0, newest); report.NewerRelease != "" {
		return nil
	}
	if reason := whyUpgrades(installed, newest); keepRelease && reason != "" {
		for _, r := range monitors {
			report.Stores = append(report.Stores, daemon.Store{
				ID: r.ID, Wrong: fmt.Sprintf("it was not opened, because it is from Ceph %d", newest),
			})
		}
		report.OlderRelease = reason
		return nil
	}
	if n.storeCache == nil {
		n.storeCache = map[string]daemon.Store{}
	}
	for _, r := range monitors {
		agreed, _, err := daemon.Releases(n.Paths, r)
		if err != nil {
			return err
		}
		store, known := n.storeCache[r.ID]
		if reason := installed.WhyNotAfter(agreed, 0); reason != "" {
			store = daemon.Store{ID: r.ID, Wrong: "it was not opened: " + reason}
			report.OlderRelease = fmt.Sprintf("the store of %s is from Ceph %d, which cannot be upgraded directly to Ceph %s",
				r.Name(), agreed, installed)
		} else if !known {
			if store, err = daemon.Examine(ctx, n.Runner, n.Paths, r); err != nil {
				return err
			}
			n.storeCache[r.ID] = store
		}
		report.Stores = append(report.Stores, store)
	}
	return nil
}

// whyUpgrades explains that the installed Ceph would upgrade a store of the given release, or returns "". The release 0 is unknown.
func whyUpgrades(installed config.Version, release int) string {
	if release == 0 || release >= installed.Major {
		return ""
	}
	return fmt.Sprintf("the cluster runs Ceph %d, and the operator's image would upgrade it to Ceph %s, which cannot be undone. To upgrade, "+
		"name the operator's image in that field", release, installed)
}

// checkOSDRelease returns errRelease if the installed Ceph must not open an OSD's store. Otherwise it records the installed release for
// that store.
func (n *Node) checkOSDRelease(ctx context.Context, o OSD, id int, keepRelease bool) error {
	installed, err := config.Installed(ctx, n.Runner)
	if err != nil {
		return err
	}
	r := config.OSDRef(id)
	_, recorded, err := daemon.Releases(n.Paths, r)
	if err != nil {
		return err
	}
	label, _ := osd.ReadReleases(ctx, n.Runner, o.Device) // the label survives the loss of the node's directories
	label.Opened = max(label.Opened, recorded)
	reason := label.WhyNot(installed)
	if keepRelease && reason == "" {
		reason = whyUpgrades(installed, max(label.Opened, label.Required))
	}
	if reason != "" {
		return fmt.Errorf("%w. The store of %s was not opened: %s", errRelease, r.Name(), reason)
	}
	return daemon.AdmitRelease(ctx, n.Runner, n.Paths, r)
}
