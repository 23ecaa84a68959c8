package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Versions counts the running daemons by their kind ("mon", "osd", ..., and "overall") and then by the text of their version.
type Versions map[string]map[string]int

// RunningVersions returns the versions of the daemons that run, on any machine.
func RunningVersions(ctx context.Context, c commands.Conn) (Versions, error) {
	v, err := commands.Versions(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the daemon versions: %w", err)
	}
	return v, nil
}

// Only returns a copy of v that is restricted to the given kinds of daemons.
func (v Versions) Only(kinds ...string) Versions {
	part := Versions{"overall": {}}
	for _, kind := range kinds {
		part[kind] = v[kind]
		for text, n := range v[kind] {
			part["overall"][text] += n
		}
	}
	return part
}

// counts returns how many daemons run each version. A text that is not a version counts as 0.0.0.
func (v Versions) counts() map[config.Version]int {
	all := map[config.Version]int{}
	for text, n := range v["overall"] {
		version, err := config.ParseVersion(text)
		if err != nil {
			version = config.Version{}
		}
		all[version] += n
	}
	return all
}

// String returns a text such as "20.2.4", or "18.2.7 (3), 20.2.4 (5)" while a cluster is being upgraded.
func (v Versions) String() string {
	all := v.counts()
	var list []string
	for _, version := range slices.SortedFunc(maps.Keys(all), config.Version.Compare) {
		text := version.String()
		if len(all) > 1 {
			text += fmt.Sprintf(" (%d)", all[version])
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

// Oldest returns the oldest version that a daemon runs, or the zero value.
func (v Versions) Oldest() config.Version {
	if all := slices.SortedFunc(maps.Keys(v.counts()), config.Version.Compare); len(all) > 0 {
		return all[0]
	}
	return config.Version{}
}

// Release returns the release that all daemons run. It returns 0 if they differ, or if no OSD runs.
func (v Versions) Release() (release int) {
	releases := map[int]bool{}
	for version := range v.counts() {
		release = version.Major
		releases[release] = true
	}
	if len(releases) > 1 || len(v["osd"]) == 0 {
		return 0
	}
	return release
}

// requiredRelease returns the oldest release that an OSD may run, or 0 if Holdfast does not know that release.
func requiredRelease(ctx context.Context, c commands.Conn) (int, error) {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return 0, fmt.Errorf("read the minimum Ceph release required for OSDs: %w", err)
	}
	return config.ReleaseNumber(m.RequireOSDRelease), nil
}

func requireRelease(ctx context.Context, c commands.Conn, release int, force bool) error {
	if err := commands.RequireOSDRelease(ctx, c, config.Release(release), force); err != nil {
		return fmt.Errorf("require Ceph %d for all OSDs: %w", release, err)
	}
	return nil
}

// canRaiseRelease reports whether Holdfast knows both releases, and the second one is newer.
func canRaiseRelease(required, release int) bool {
	return required != 0 && release > required && config.Release(release) != ""
}

// RaiseRelease sets the minimum OSD release to the release that all daemons run. Otherwise OSDs could not join the cluster after a later
// upgrade. The change cannot be undone. RaiseRelease returns the previously required release, or 0 if it changed nothing.
func RaiseRelease(ctx context.Context, c commands.Conn, running Versions) (previous int, err error) {
	release := running.Release()
	required, err := requiredRelease(ctx, c)
	if err != nil || !canRaiseRelease(required, release) {
		return 0, err
	}
	if err := requireRelease(ctx, c, release, false); err != nil {
		return 0, err
	}
	return required, nil
}

// FinishUpgrade enables the features of the release that all daemons run, and the newest key type that they support, up to a limit. It
// rotates no key, because the daemons and clients that use them are running. Even with an error, it returns the result
// of RaiseRelease.
func FinishUpgrade(
	ctx context.Context, c commands.Conn, running Versions, osds []commands.OSD, limit config.KeyType,
) (previous int, err error) {
	if previous, err = RaiseRelease(ctx, c, running); err != nil {
		return previous, err
	}
	keyType := min(running.KeyType(), limit)
	current, err := ReadKeyTypes(ctx, c)
	if err != nil || !current.CanRaiseTo(keyType) {
		return previous, err
	}
	// An OSD that is down may come back with the old version.
	if slices.ContainsFunc(osds, commands.OSD.Missing) {
		return previous, nil
	}
	return previous, RaiseKeyType(ctx, c, keyType)
}

// UpgradePreview lists the changes that FinishUpgrade will make once all daemons run a version.
type UpgradePreview struct {
	Finalizes bool     // it will raise the required release or the key type
	OldKeys   []string // the entities whose keys become outdated by that
}

// PreviewUpgrade changes nothing, and also works while the daemons run an older version.
func PreviewUpgrade(ctx context.Context, c commands.Conn, target config.Version) (p UpgradePreview, err error) {
	required, err := requiredRelease(ctx, c)
	if err != nil {
		return p, err
	}
	p.Finalizes = canRaiseRelease(required, target.Major)
	types, err := ReadKeyTypes(ctx, c)
	if err != nil {
		return p, err
	}
	// Monitors that know only one type list none, and allow both after their upgrade.
	if t := target.KeyType(); types.CanRaiseTo(t) || len(types.Allowed) == 0 && t > config.AES {
		p.Finalizes = true
		p.OldKeys, err = keysOlderThan(ctx, c, t)
	}
	return p, err
}

// AdmitRelease lets OSDs of the given release join a cluster that still requires a much older release. That happens if the upgrade to the
// intermediate release stopped before RaiseRelease. No OSD needs to be up.
func AdmitRelease(ctx context.Context, c commands.Conn, release int) error {
	required, err := requiredRelease(ctx, c)
	if err != nil || !(config.Version{Major: release}).IsBeyondReachOf(required) {
		return err
	}
	return requireRelease(ctx, c, release-config.UpgradeReach, true)
}
