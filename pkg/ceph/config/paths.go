package config

import (
	"os"
	"path/filepath"
)

// BlockFile is the name of the entry in an OSD's directory that holds its data: a file, or a link to a device.
const BlockFile = "block"

// DBLink is the name of the link in an OSD's directory that points to its separate DB device.
const DBLink = "block.db"

// Paths is the layout of a cluster's directory on one machine.
type Paths struct{ Dir string }

// Conf returns the path of the cluster's ceph.conf.
func (p Paths) Conf() string { return filepath.Join(p.Dir, "ceph.conf") }

// Keys returns the directory of the keyrings, which only their owner can read.
func (p Paths) Keys() string { return filepath.Join(p.Dir, "keys") }

// Keyring returns the path of an entity's keyring, such as that of "osd.0" or "client.admin".
func (p Paths) Keyring(entity string) string {
	return filepath.Join(p.Keys(), entity+".keyring")
}

// BootKeyring returns the path of a monitor's initial keyring, which holds every entity with its capabilities.
func (p Paths) BootKeyring() string { return filepath.Join(p.Keys(), "boot") }

// MonMap returns the path of the first monitor map.
func (p Paths) MonMap() string { return filepath.Join(p.Keys(), "monmap") }

// Run returns the directory for sockets, locks and process records.
func (p Paths) Run() string { return filepath.Join(p.Dir, "run") }

// SupervisorSocket returns the path of the supervisor's API.
func (p Paths) SupervisorSocket() string { return filepath.Join(p.Run(), "api.sock") }

// AgentSocket returns the path of the agent's API.
func (p Paths) AgentSocket() string { return filepath.Join(p.Run(), "agent.sock") }

// Plans returns the directory of the agent's plans and stacks.
func (p Paths) Plans() string { return filepath.Join(p.Dir, "plans") }

// Log returns the log directory.
func (p Paths) Log() string { return filepath.Join(p.Dir, "log") }

// EnsureLog creates the directory of the logs, or closes an existing one to other accounts. Logs name volumes, files, users and clients.
func (p Paths) EnsureLog() error {
	if err := os.MkdirAll(p.Log(), 0o750); err != nil {
		return err
	}
	info, err := os.Stat(p.Log())
	if err != nil || info.Mode()&0o007 == 0 {
		return err
	}
	return os.Chmod(p.Log(), info.Mode()&^0o007)
}

// Crash returns the directory in which Ceph stores crash reports.
func (p Paths) Crash() string { return filepath.Join(p.Dir, "crash") }

// Data returns the directory of a daemon's store.
func (p Paths) Data(r Ref) string { return filepath.Join(p.Dir, r.Name()) }

// Block returns the path of an OSD's BlockFile.
func (p Paths) Block(id int) string { return filepath.Join(p.Data(OSDRef(id)), BlockFile) }

// AdminSocket returns the path of a daemon's admin socket.
func (p Paths) AdminSocket(r Ref) string {
	return filepath.Join(p.Run(), r.Name()+".asok")
}

// Containers returns the path of a marker file that exists if this directory's OSDs run in containers. The agent must then never start an
// OSD as a process.
func (p Paths) Containers() string { return filepath.Join(p.Dir, "osds-in-containers") }

// AdminEnvironment returns the variables that point ceph, rbd and rados at this cluster as its administrator, overriding the user's own
// variables.
func (p Paths) AdminEnvironment() []string {
	return []string{"CEPH_CONF=" + p.Conf(), "CEPH_KEYRING=" + p.Keyring(Admin), "CEPH_ARGS="}
}
