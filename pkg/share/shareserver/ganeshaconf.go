package shareserver

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

const (
	ganeshaConf = privateDir + "/ganesha.conf"
	// ganeshaNode is the same on all machines. A new server then inherits its predecessor's clients, and makes the MDS evict that server.
	// For the same reason, each server on Kubernetes needs a name of its own.
	ganeshaNode = "shares"
)

// The name of the recovery backend must not be quoted: NFS-Ganesha 6 would silently use local files. Its caches are off, because
// libcephfs has coherent ones. Without Allow_Set_Io_Flusher_Fail, new versions exit if they lack CAP_SYS_RESOURCE; version 4 only logs
// that it does not know the option.
const ganeshaOptions = `NFS_CORE_PARAM {
	Protocols = 4; Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false; Allow_Set_Io_Flusher_Fail = true; %s
}
NFSv4 {
	Minor_Versions = 1, 2; RecoveryBackend = rados_cluster; Only_Numeric_Owners = true;
	Server_Scope = "%s"; Server_Owner = "%[2]s";
}
NFS_KRB5 { Active_krb5 = false; CCacheDir = "` + privateDir + `/krb5"; }
MDCACHE { Dir_Chunk = 0; }
CEPH { Ceph_Conf = "` + cephConf + `"; }
RADOS_KV { Ceph_Conf = "` + cephConf + `"; UserId = "%s"; pool = "%s"; namespace = "%s"; nodeid = "%s"; }
EXPORT_DEFAULTS { Protocols = 4; Transports = TCP; SecType = sys; Attr_Expiration_Time = 0; }
`

// With PrivilegedPort, an ordinary user of an allowed machine cannot claim another user's ID, as with Linux's own server.
const ganeshaExport = `EXPORT {
	Export_Id = %d; Path = "%s"; Pseudo = "/%s";
	Access_Type = None; Squash = %s; Anonymous_Uid = 65534; Anonymous_Gid = 65534; PrivilegedPort = true;
	%s
	FSAL { Name = CEPH; Filesystem = "%s"; User_Id = "%s"; }
}
`

func ganeshaConfig(spec Spec) []byte {
	bind := ""
	if spec.Address.IsValid() {
		bind = fmt.Sprintf("Bind_addr = %s; ", spec.Address.Addr())
	}
	owner := spec.Server.Qualify(spec.FSID) // a client treats all servers with one owner as the same server
	conf := fmt.Appendf(nil, ganeshaOptions,
		bind, owner, cephID(spec.Server.RecoveryUser()), config.PoolRecords, spec.Server.RecoveryNamespace(), spec.Server.Qualify(ganeshaNode))
	for _, s := range spec.With(share.NFS) {
		squash, access := "Root_Squash", "RW"
		if s.NFS.NoRootSquash {
			squash = "No_Root_Squash"
		}
		if s.NFS.ReadOnly {
			access = "RO"
		}
		clients := clientBlock(s.NFS.Except, "None") + clientBlock(s.NFS.Allow, access) // the first match applies
		conf = fmt.Appendf(conf, ganeshaExport,
			s.ID, s.Volume.Path, s.Name, squash, clients, s.Volume.Filesystem, cephID(spec.Server.NFSUser(s.ID)))
	}
	return conf
}

func clientBlock(networks []netip.Prefix, access string) string {
	var list []string
	for _, p := range networks {
		list = append(list, strings.TrimSuffix(p.String(), "/128")) // the parser accepts only two digits
	}
	if len(list) == 0 {
		return ""
	}
	return fmt.Sprintf("CLIENT { Clients = %s; Protocols = 4; Access_Type = %s; } ", strings.Join(list, ", "), access)
}

func graceCommand(s share.Server, args ...string) command.Cmd {
	return command.Cmd{Name: "ganesha-rados-grace", Args: append([]string{
		"--cephconf", cephConf, "--userid", cephID(s.RecoveryUser()), "--pool", config.PoolRecords, "--ns", s.RecoveryNamespace(),
	}, args...)}
}
