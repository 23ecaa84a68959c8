package shareserver

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
)

const (
	ganeshaConf = privateDir + "/ganesha.conf"
	// ganeshaNode is the same on all machines. A new server then inherits its predecessor's clients, and makes the MDS evict that server.
	ganeshaNode = "shares"
)

// The name of the recovery backend must not be quoted: NFS-Ganesha 6 would silently use local files. Its caches are off, because
// libcephfs has coherent ones.
const ganeshaOptions = `NFS_CORE_PARAM { Protocols = 4; Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false; %s}
NFSv4 {
	Minor_Versions = 1, 2; RecoveryBackend = rados_cluster; Only_Numeric_Owners = true;
	Server_Scope = "%s"; Server_Owner = "%[2]s";
}
NFS_KRB5 { Active_krb5 = false; CCacheDir = "` + privateDir + `/krb5"; }
MDCACHE { Dir_Chunk = 0; }
CEPH { Ceph_Conf = "` + cephConf + `"; }
RADOS_KV { Ceph_Conf = "` + cephConf + `"; UserId = "%s"; pool = "%s"; namespace = "%s"; nodeid = "` + ganeshaNode + `"; }
EXPORT_DEFAULTS { Protocols = 4; Transports = TCP; SecType = sys; Attr_Expiration_Time = 0; }
`

// With PrivilegedPort, an ordinary user of an allowed machine cannot claim another user's ID, as with Linux's own server.
const ganeshaExport = `EXPORT {
	Export_Id = %d; Path = "%s"; Pseudo = "/%s";
	Access_Type = None; Squash = %s; Anonymous_Uid = 65534; Anonymous_Gid = 65534; PrivilegedPort = true;
	CLIENT { Clients = %s; Protocols = 4; Access_Type = %s; }
	FSAL { Name = CEPH; Filesystem = "%s"; User_Id = "%s"; }
}
`

func ganeshaConfig(spec Spec) []byte {
	bind := ""
	if spec.Address.IsValid() {
		bind = fmt.Sprintf("Bind_addr = %s; ", spec.Address.Addr())
	}
	conf := fmt.Appendf(nil, ganeshaOptions, bind, spec.FSID, cephID(share.RecoveryUser), daemon.PoolRecords, share.RecoveryNamespace)
	for _, s := range spec.With(share.NFS) {
		squash, access := "Root_Squash", "RW"
		if s.NFS.NoRootSquash {
			squash = "No_Root_Squash"
		}
		if s.NFS.ReadOnly {
			access = "RO"
		}
		var networks []string
		for _, p := range s.NFS.Allow {
			networks = append(networks, strings.TrimSuffix(p.String(), "/128")) // the parser accepts only two digits
		}
		conf = fmt.Appendf(conf, ganeshaExport,
			s.ID, s.Volume.Path, s.Name, squash, strings.Join(networks, ", "), access, s.Volume.Filesystem, cephID(s.NFSUser()))
	}
	return conf
}

func graceCommand(args ...string) command.Cmd {
	return command.Cmd{Name: "ganesha-rados-grace", Args: append([]string{
		"--cephconf", cephConf, "--userid", cephID(share.RecoveryUser), "--pool", daemon.PoolRecords, "--ns", share.RecoveryNamespace,
	}, args...)}
}
