package shareserver

import (
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/smbfiles"
)

const (
	sambaDir       = "/run/samba"
	sambaConf      = publicDir + "/smb.conf"
	passwdFile     = publicDir + "/passwd"
	groupFile      = publicDir + "/group"
	sambaPasswords = privateDir + "/smbpasswd"
)

// sambaOptions apply to all shares.
//
// "sync always": unlike NFS, SMB cannot notify a client that a restart has lost its earlier writes. Linux then opens the file again, and
// its next fsync succeeds. So each write must be stored before it is confirmed. The module commit does the same for server-side copies.
//
// All users share one group, and the share's lists decide who may write. Without the execute bit, a client that requests all rights cannot
// open a file. With "nt acl support", a client's security descriptor would replace the forced modes.
const sambaOptions = `server role = standalone server
server string = Holdfast
smb ports = 445
disable netbios = yes
multicast dns register = no
server min protocol = SMB3_00
server smb encrypt = required
server multi channel support = no
map to guest = never
restrict anonymous = 2
access based share enum = yes
usershare max shares = 0
load printers = no
disable spoolss = yes
log level = 0 auth_audit:2
passdb backend = smbpasswd:` + sambaPasswords + `
check password script = /bin/false
private dir = ` + sambaDir + `/private
lock directory = ` + sambaDir + `
state directory = ` + sambaDir + `
cache directory = ` + sambaDir + `
pid directory = ` + sambaDir + `
ncalrpc dir = ` + sambaDir + `/ncalrpc
vfs objects = catia fruit streams_xattr shadow_copy2 commit
shadow:sort = desc
commit:dthresh = 1
fruit:nfs_aces = no
fruit:veto_appledouble = no
strict sync = yes
sync always = yes
map archive = no
nt acl support = no
acl allow execute always = yes
create mask = 0775
force create mode = 0770
directory mask = 0775
force directory mode = 0770
`

// sambaConfig returns smb.conf. Each share must have a user, because Samba admits everybody if the list is empty.
func sambaConfig(spec Spec, served []share.Share, v version) []byte {
	conf := fmt.Appendf(nil, "[global]\nnetbios name = %s\n%s", HostName(spec.FSID), sambaOptions)
	if !v.isBefore(4, 22) { // older versions have none, and would log the option for each connection
		conf = append(conf, "smb3 directory leases = no\n"...)
	}
	if spec.Address.IsValid() {
		conf = fmt.Appendf(conf, "interfaces = %s\nbind interfaces only = yes\n", spec.Address)
	}
	for _, s := range served {
		conf = fmt.Appendf(conf, "\n[%s]\npath = %s\nread only = no\nvalid users = %s\nread list = %s\nfruit:time machine = %t\n",
			s.Name, mountPoint(s.ID), strings.Join(s.SMB.Users(), " "), strings.Join(s.SMB.Read, " "), s.SMB.TimeMachine)
		conf = fmt.Appendf(conf, "shadow:mountpoint = %s\nshadow:snapdir = %s\n", mountPoint(s.ID), versionsDir(s.ID))
		// Samba breaks oplocks and leases only for other SMB clients, and a client that has one also keeps its locks to itself. Time Machine
		// does not work without them.
		conf = fmt.Appendf(conf, "oplocks = %t\ndfree command = %s\n", s.SMB.TimeMachine, spaceScript(s.ID))
		if !s.HasRawNames {
			conf = fmt.Appendf(conf, "catia:mappings = %s\n", smbfiles.Mappings())
		}
	}
	return conf
}

// passwordsOf returns the hashes of the users that can log in.
func passwordsOf(spec Spec) map[share.User]string {
	all := map[share.User]string{}
	for _, u := range spec.Users {
		if hash := spec.Hashes[u.UID]; share.IsHash(hash) {
			all[u] = hash
		}
	}
	return all
}

// writeUsers writes the files from which nss_wrapper and Samba read the users; see smbpasswd(5).
func writeUsers(spec Spec) error {
	passwd := []byte("root:x:0:0::/:/bin/false\nnobody:x:65534:65534::/:/bin/false\n")
	group := fmt.Appendf(nil, "root:x:0:\nnogroup:x:65534:\n%s:x:%d:\n", share.Group, share.GID)
	var hashes []byte
	passwords := passwordsOf(spec)
	for _, u := range spec.Users {
		passwd = fmt.Appendf(passwd, "%s:x:%d:%d::/:/bin/false\n", u.Name, u.UID, share.GID)
		if passwords[u] != "" {
			hashes = fmt.Appendf(hashes, "%s:%d:%s:%s:[UX         ]:LCT-60000000:\n", u.Name, u.UID, strings.Repeat("X", 32), passwords[u])
		}
	}
	return errors.Join(durable.WriteIfChanged(passwdFile, passwd, 0o644), durable.WriteIfChanged(groupFile, group, 0o644),
		durable.WriteIfChanged(sambaPasswords, hashes, 0o600))
}

func sambaCommand(name string, args ...string) command.Cmd {
	return command.Cmd{
		Name: name, Args: append([]string{"--configfile=" + sambaConf}, args...),
		Env: []string{
			"LD_PRELOAD=/usr/$LIB/libnss_wrapper.so", // without the directory, the loader would log an error for each run of spaceScript
			"NSS_WRAPPER_PASSWD=" + passwdFile, "NSS_WRAPPER_GROUP=" + groupFile, "LC_ALL=C.UTF-8",
		},
	}
}
