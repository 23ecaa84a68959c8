package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Images holds the operator's record of the container image that the cluster's daemons run.
type Images struct {
	// Name is the image that the operator has accepted. Release is the Ceph release in that image, or 0 if unknown.
	Name    string `json:"name,omitempty"`
	Release int    `json:"release,omitempty"`
	// Newest holds the highest release that Ceph has reported for any daemon.
	Newest int `json:"newest_release,omitempty"`
}

const osdReleasePrefix = "release-of-"

// releaseFile returns the path of a daemon's release file, which records the newest Ceph release that has opened the daemon's store. For an
// OSD, the file is outside the OSD's directory, because that directory belongs to the agent.
func releaseFile(p config.Paths, r config.Ref) string {
	if r.Kind == config.OSD {
		return filepath.Join(p.Dir, osdReleasePrefix+r.Name())
	}
	return filepath.Join(p.Data(r), "holdfast-release")
}

// AdmitRelease must be called before starting a monitor or an OSD. It records the installed Ceph release, or returns fault.Precondition if
// that release must not open the daemon's store.
func AdmitRelease(ctx context.Context, runner command.Runner, p config.Paths, r config.Ref) error {
	installed, err := config.Installed(ctx, runner)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(p.Dir, 0o700); err != nil { // an OSD's pod may start before the agent of a reinstalled node
		return fmt.Errorf("create the cluster's directory: %w", err)
	}
	return admitRelease(installed, p, r)
}

func admitRelease(installed config.Version, p config.Paths, r config.Ref) error {
	agreed, recorded, err := Releases(p, r)
	if err != nil {
		return err
	}
	if reason := installed.WhyNotAfter(agreed, max(agreed, recorded)); reason != "" {
		return fault.New(fault.Precondition, "refusing to open the store of %s: %s", r.Name(), reason)
	}
	if recorded == installed.Major {
		return nil
	}
	return durable.WriteFile(releaseFile(p, r), []byte(strconv.Itoa(installed.Major)), 0o644)
}

// Releases returns two Ceph releases without opening the daemon's store. The first is the release that all monitors in the quorum have
// reached (min_mon_release). The second is the newest release that has opened the store. Either is 0 if it is unknown.
func Releases(p config.Paths, r config.Ref) (agreed, recorded int, err error) {
	if recorded, err = readRelease(releaseFile(p, r)); err != nil {
		return 0, 0, err
	}
	agreed, err = readRelease(filepath.Join(p.Data(r), "min_mon_release")) // Ceph's own record
	return agreed, recorded, err
}

// NewestRelease returns the newest release that has opened the store of a monitor or an OSD on this node; 0 if that is unknown.
func NewestRelease(p config.Paths) (newest int, err error) {
	refs, err := Stores(p)
	if err != nil {
		return 0, fmt.Errorf("search for monitors' stores: %w", err)
	}
	files, _ := fs.Glob(os.DirFS(p.Dir), osdReleasePrefix+"osd.*") // the pattern is valid
	for _, file := range files {
		refs = append(refs, config.Ref{Kind: config.OSD, ID: strings.TrimPrefix(file, osdReleasePrefix+"osd.")})
	}
	for _, r := range refs {
		agreed, recorded, err := Releases(p, r)
		if err != nil {
			return 0, err
		}
		newest = max(newest, agreed, recorded)
	}
	return newest, nil
}

// readRelease reads a release's number or name from a file. It returns 0 if the file is missing or the name is unknown.
func readRelease(path string) (int, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("read which Ceph release wrote the daemon's data: %w", err)
	}
	text := strings.TrimSpace(string(data))
	if number, err := strconv.Atoi(text); err == nil {
		return number, nil
	}
	return config.ReleaseNumber(text), nil
}
