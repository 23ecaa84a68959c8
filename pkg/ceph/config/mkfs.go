package config

import (
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// MonMapCommand writes the first monitor map to Paths.MonMap.
func (c Config) MonMapCommand() command.Cmd {
	args := []string{"--create", "--clobber", "--fsid", c.FSID, "--set-min-mon-release", strconv.Itoa(c.Ceph.Major)}
	if newest := c.Ceph.KeyType(); newest != AES {
		// Allow both types from the start (see Entity.KeyType), because monitors reject keys of other types.
		args = append(args, "--auth-allowed-ciphers", AES.String()+","+newest.String(), "--auth-preferred-cipher", newest.String(),
			"--auth-service-cipher", newest.String())
	}
	for _, m := range c.Monitors {
		args = append(args, "--addv", m.Ref.ID, c.Addresses(m))
	}
	return command.Cmd{Name: "monmaptool", Args: append(args, c.Paths.MonMap())}
}

// MonMkfsCommand returns the command that creates a monitor's store in its directory, which must exist and be empty. The boot keyring
// contains every entity, so none has to be added later.
func (c Config) MonMkfsCommand(r Ref) command.Cmd {
	return command.Cmd{Name: r.Program(), Args: []string{
		"--mkfs", "--conf", c.Paths.Conf(), "--id", r.ID,
		"--monmap", c.Paths.MonMap(), "--keyring", c.Paths.BootKeyring(),
	}}
}

// OSDMkfsCommand is Paths.OSDMkfsCommand with the monitors of Paths.MonMap.
func (c Config) OSDMkfsCommand(r Ref, uuid string) command.Cmd {
	cmd := c.Paths.OSDMkfsCommand(r, uuid)
	cmd.Args = append(cmd.Args, "--monmap", c.Paths.MonMap())
	return cmd
}

// connectSeconds replaces Ceph's client_mount_timeout of 300 seconds. If the chosen monitor exits during the handshake, as a removed one
// does, a program tries another monitor only after this time (MonClient::get_monmap_and_config). If no monitor accepts the program in this
// time, it fails, so the value must also allow for elections.
const connectSeconds = "60"

// OSDMkfsCommand returns the command that creates an OSD's store in its existing directory. If the directory contains a link named "block",
// the OSD uses a disk instead of a file. The command needs the monitors, whose central configuration can change the format of the store.
func (p Paths) OSDMkfsCommand(r Ref, uuid string) command.Cmd {
	return command.Cmd{Name: r.Program(), Args: []string{
		"--mkfs", "--conf", p.Conf(), "--id", r.ID, "--osd-uuid", uuid, "--osd-data", p.Data(r), "--client-mount-timeout", connectSeconds,
	}}
}

// Programs maps each program that a cluster needs to the Debian package that has it.
func Programs() map[string]string {
	return map[string]string{
		"ceph-mon": "ceph-mon", "ceph-mgr": "ceph-mgr", "ceph-osd": "ceph-osd", "ceph-mds": "ceph-mds",
		"monmaptool": "ceph-common", "rbd": "ceph-common", "blkid": "util-linux", "losetup": "mount",
	}
}
