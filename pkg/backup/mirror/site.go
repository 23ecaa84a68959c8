package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// This file moves a volume's settings with its copy.

// Site has the mounts, shares and schedules of a cluster on machines. Its volumes have only a name and a driver.
type Site interface {
	// Describe returns a volume's settings, without its mounts.
	Describe(context.Context, csiclient.Volume) (mirrorapi.Settings, error)
	// Mounts returns those of this machine, without asking the cluster.
	Mounts(csiclient.Volume) []mirrorapi.Mount
	// Passwords returns the hashes of some users' passwords, by name.
	Passwords(context.Context, []share.User) (map[string]string, error)
	// Passphrases returns those that may open the cluster's encrypted volumes.
	Passphrases() ([][]byte, error)
	// Unmount syncs and unmounts a volume on this machine, or finishes that. With isForced, the programs that still use it get errors.
	Unmount(ctx context.Context, v csiclient.Volume, isForced bool) error
	// Unshare removes a volume's share, and keeps the users.
	Unshare(context.Context, csiclient.Volume) error
	// Fence takes a volume away from all nodes.
	Fence(context.Context, csiclient.Volume) error
	// Apply can be repeated.
	Apply(context.Context, Application) (mirrorapi.Effects, error)
}

// Application asks for a volume's settings to be applied. They are untrusted, unless AreOwn is set.
type Application struct {
	mirrorapi.Settings
	mirrorapi.Consent

	// Former are the cluster's own settings from before the volume became a copy.
	Former         mirrorapi.Settings
	Volume         csiclient.Volume
	Passwords      map[string]string
	AreOwn, DryRun bool
}

// maxSettings limits the state that a peer can store with a copy, in bytes.
const maxSettings = 256 << 10

func (m mirror) asVolume() csiclient.Volume {
	return csiclient.Volume{Name: m.Volume, Driver: m.driver()}
}

func (m mirror) approval() string {
	text, _ := json.Marshal(m.Settings) // they were decoded from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// recordMounts tells the machine with the link where this machine has mounted a primary.
func (x *access) recordMounts(ctx context.Context, m mirror) (mirror, error) {
	return x.edit(ctx, m.key(), func(m *mirror) error {
		others := slices.DeleteFunc(m.Mounts, func(one mirrorapi.Mount) bool { return one.Machine == x.Machine })
		m.Mounts = slices.Concat(others, x.Site.Mounts(m.asVolume()))
		slices.SortFunc(m.Mounts, func(a, b mirrorapi.Mount) int {
			return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Machine, b.Machine))
		})
		return nil
	})
}

// hasLocalWork reports whether a machine must unmount a primary, or record its mounts.
func (s *Service) hasLocalWork(m mirror) bool {
	if s.Site == nil || m.Role != primary || m.Stopped {
		return false
	}
	local := s.Site.Mounts(m.asVolume())
	recorded := slices.DeleteFunc(slices.Clone(m.Mounts), func(one mirrorapi.Mount) bool { return one.Machine != s.Machine })
	return m.mustUnmount(s.Now()) || !slices.Equal(local, recorded)
}

// workLocally runs on every machine, without the mirror's lease.
func (x *session) workLocally(ctx context.Context, m mirror) error {
	var err error
	if m.mustUnmount(x.Now()) {
		err = x.Site.Unmount(ctx, m.asVolume(), m.isReplaced())
	}
	_, failed := x.recordMounts(ctx, m)
	return errors.Join(err, failed)
}

// ownSettings returns those of a primary. While it is released, they are the ones that it had before.
func (x *access) ownSettings(ctx context.Context, m mirror) (*mirrorapi.Settings, error) {
	if m.Pending != "" {
		return m.Settings, nil
	}
	settings, err := x.Site.Describe(ctx, m.asVolume())
	if err == nil {
		m, err = x.recordMounts(ctx, m)
	}
	settings.Mounts = m.Mounts
	return &settings, err
}

// addSettings only logs a failure, because the data matters more. The peer then keeps the settings that it has, as it does during a
// hand-over, whose administrator has already seen them.
func (j *job) addSettings(ctx context.Context, o *offer) {
	if j.Site == nil || j.m.Role != primary || j.m.Pending == settingsOfPeer {
		return
	}
	settings, err := j.ownSettings(ctx, j.m)
	if err == nil && settings != nil && settings.Share != nil && j.peer.SendsPasswords {
		o.Passwords, err = j.Site.Passwords(ctx, settings.Share.Users)
	}
	if err != nil {
		j.Log.Warn("the transfer lacks the volume's settings", logging.KeyName, j.m.Volume, logging.KeyError, err)
		return
	}
	o.Settings = settings
}

// passwordsPrefix is followed by a mirror's key. The hashes are in the monitors, because the CSI controller can read the state.
const passwordsPrefix = "holdfast-mirror/passwords/"

func (j *job) storeSettings(ctx context.Context, o offer) error {
	if o.Settings == nil || j.Site == nil {
		return nil
	}
	if text, _ := json.Marshal([]any{o.Settings, o.Passwords}); len(text) > maxSettings {
		return fault.New(fault.Invalid, "the volume's settings have more than %s", storage.Bytes(maxSettings))
	}
	if err := j.storePasswords(ctx, j.m, o.Passwords); err != nil {
		return err
	}
	now, err := j.edit(ctx, j.m.key(), func(m *mirror) error {
		if m.Role != standby {
			return errNotStandby
		}
		m.Settings = o.Settings
		return nil
	})
	if err == nil {
		j.m = now
	}
	return err
}

func (x *access) passwords(ctx context.Context, m mirror) (hashes map[string]string, err error) {
	stored, err := commands.ConfigKeyDump(ctx, x.volumes.Ceph, passwordsPrefix+m.key())
	if text := stored[passwordsPrefix+m.key()]; text != "" && json.Unmarshal([]byte(text), &hashes) != nil {
		return nil, fault.New(fault.Precondition, "the stored passwords of volume %s are damaged", m.Volume)
	}
	return hashes, err
}

func (x *access) storePasswords(ctx context.Context, m mirror, hashes map[string]string) error {
	if old, err := x.passwords(ctx, m); err == nil && maps.Equal(old, hashes) {
		return nil
	}
	if len(hashes) == 0 {
		return commands.ConfigKeyRemove(ctx, x.volumes.Ceph, passwordsPrefix+m.key())
	}
	text, _ := json.Marshal(hashes) // they are strings
	return commands.ConfigKeySetSecret(ctx, x.volumes.Ceph, passwordsPrefix+m.key(), storage.NewSecret(string(text)))
}

// applySettings starts the mounts, the share and the schedules of a volume that was promoted or released.
func (x *session) applySettings(ctx context.Context, m mirror, request mirrorapi.VolumeRequest) (effects mirrorapi.Effects, err error) {
	if x.Site == nil || m.Settings == nil || m.Role == primary && m.Pending == "" {
		return effects, nil
	}
	if !request.NoSettings {
		if !request.DryRun && request.Approval != m.approval() {
			return effects, fault.New(fault.Aborted, "volume %s is the primary, but its settings have changed since the preview: repeat the "+
				"command", m.Volume)
		}
		a := Application{Settings: *m.Settings, Consent: request.Consent, Volume: m.asVolume(), AreOwn: m.Pending == ownSettings}
		if a.Passwords, err = x.passwords(ctx, m); err != nil {
			return effects, err
		}
		a.DryRun = request.DryRun
		if m.Former != nil && !a.AreOwn {
			a.Former = *m.Former
		}
		effects, err = x.Site.Apply(ctx, a)
		for _, lines := range [][]string{effects.Changes, effects.Conflicts} {
			for i := range lines {
				lines[i] = printable(lines[i])
			}
		}
	}
	if err != nil || request.DryRun || effects.IsIncomplete {
		return effects, err
	}
	_, err = x.edit(ctx, m.key(), func(m *mirror) error {
		m.Pending, m.Settings, m.Former = "", nil, nil
		return nil
	})
	if errors.Is(err, errNoMirror) { // its peer was removed
		err = nil
	}
	return effects, cmp.Or(err, x.storePasswords(ctx, m, nil))
}
