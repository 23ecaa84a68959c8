package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// volumeOwners returns the name of the PersistentVolume of each disk that has one, by the disk's kernel name. Only the operator writes
// the file, so a missing file means no volumes. unmatched names an attached CSI volume that matches no disk, and so may be any blank one.
func volumeOwners(file, root string, disks []storage.Disk) (owners map[string]string, unmatched string, _ error) {
	var volumes []agentapi.Volume
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &volumes)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", fmt.Errorf("read the list of this node's PersistentVolumes: %w", err)
	}
	owners = map[string]string{}
	for _, v := range volumes {
		device, isMatched := deviceNumber(root, v.Path), false
		for _, d := range disks {
			if device != "" && device == d.Device || isAttachedAs(d, v) {
				owners[d.Name], isMatched = v.Name, true
			}
		}
		if v.Handle != "" && !isMatched {
			unmatched = v.Name
		}
	}
	return owners, unmatched, nil
}

// deviceNumber returns "" unless the path leads to a block device.
func deviceNumber(root, file string) string {
	var stat unix.Stat_t
	if file == "" || unix.Stat(pathid.ResolveIn(root, file), &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(stat.Rdev), unix.Minor(stat.Rdev))
}

var punctuation = regexp.MustCompile(`[^a-z0-9]`)

// isAttachedAs reports whether a disk has the handle or the name of a CSI volume in one of its identifiers. Clouds drop its punctuation
// (vol-0a1b is vol0a1b), add a prefix (HC_Volume_1234), or cut it to the 20 characters of a virtio serial number.
func isAttachedAs(d storage.Disk, v agentapi.Volume) bool {
	const shortestID, shortestPrefix = 6, 15 // less could match by chance
	plain := func(text string) string { return punctuation.ReplaceAllString(strings.ToLower(text), "") }
	return v.Handle != "" && slices.ContainsFunc([]string{plain(path.Base(v.Handle)), plain(v.Name)}, func(id string) bool {
		contains := func(name string) bool { return strings.Contains(plain(name), id) }
		serial := plain(d.Serial)
		return len(id) >= shortestID && (contains(d.Serial) || contains(d.WWN) || slices.ContainsFunc(d.ByID, contains)) ||
			len(serial) >= shortestPrefix && strings.HasPrefix(id, serial)
	})
}
