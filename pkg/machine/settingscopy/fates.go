package settingscopy

// Place is where a setting is stored, which decides what a rescue does with it.
type Place int

// The places.
const (
	OnOSDs      Place = iota // a rescue keeps it
	InCopy                   // a rescue restores it if it has the key
	InMonitors               // a rescue that rebuilds the monitors loses it
	InDirectory              // it is lost with the data directory, and a backup of that may be outdated
)

// Setting is something that a user can configure on a cluster of machines.
type Setting struct {
	Place Place
	What  string
	// Remedy is the next step after its loss.
	Remedy string
	// Commands lists the commands that change it, without the program's name. An entry includes the subcommands. The flags of `up` and
	// `join` have entries of their own. A test of package cli fails for a command that is missing.
	Commands []string
}

// All returns all settings.
func All() []Setting {
	return []Setting{
		{OnOSDs, "volumes, snapshots, and their schedules", "", []string{
			"volume create", "volume clone", "volume delete", "volume expand", "volume rollback", "volume snapshot create",
			"volume snapshot delete", "volume protect", "volume unpublish", "backup restore", "image import",
			"volume change-passphrase", "volume rewrap", // the rescue warns of a missing passphrase
		}},
		{OnOSDs, "shares, their users and groups", "", []string{
			"share add", "share remove", "share address", "share grant", "share revoke", "share prepare", "share group add", "share group remove",
		}},
		{OnOSDs, "buckets, and S3 users with their keys", "", []string{
			"bucket create", "bucket delete", "bucket set", "bucket protect", "bucket user create", "bucket user delete", "bucket user rotate",
			"up --s3",
		}},
		{OnOSDs, "pools and OSDs", "", []string{
			"pool create", "pool raise", "pool set", "osd prepare", "osd adopt", "osd grow", "osd remove", "osd replace", "osd move-to-disks",
			"nodes drain",
			"coordinator rebalance", "up --disk", "up --encrypt", "up --osds", "up --osd-size",
			"join --disk", "join --encrypt", "join --osds", "join --osd-size", "rados", "rbd",
		}},
		{OnOSDs, "mirrors, and the limits of their peers", "", []string{
			"mirror promote", "mirror demote", "mirror release", "mirror unlock", "mirror set", "mirror remove",
		}},
		{OnOSDs, "the encryption of the network", "", []string{"network encrypt", "up --encrypt-network"}},

		{InCopy, "backup targets with their passwords", "no backup runs until you add each with `holdfast backup target add NAME LOCATION " +
			"--password-file FILE`", []string{"backup target add", "backup target remove", "keys confirm"}},
		{InCopy, "the passwords of SMB users", "run `holdfast share user password NAME` for each", []string{
			"share user add", "share user password", "share user remove",
		}},
		{InCopy, "the accounts of the web page", "run `holdfast ui account add NAME`", []string{
			"ui account add", "ui account password", "ui account remove",
		}},
		{InCopy, "notification targets and heartbeats", "no notifications are sent until you run `holdfast notify add`", []string{
			"notify add", "notify remove",
		}},

		{InMonitors, "settings of `ceph config`, `ceph config-key` and `ceph fs set`, and the list of enabled manager modules",
			"set them again", []string{"ceph"}},
		{InMonitors, "Ceph users that you created and capabilities that you added", "create them again", nil},
		{InMonitors, "the keys of clients", "run `holdfast client export` for each", []string{"client export", "client revoke"}},
		{InMonitors, "the coordinators' plans, policies, throttle, tokens and history",
			"if you have a backup, restore it with `holdfast coordinator restore`", []string{
				"policy apply", "coordinator add", "coordinator remove", "coordinator restore", "coordinator throttle", "coordinator token create",
				"plan propose", "plan approve", "plan cancel", "plan pause", "plan resume", "plan abandon", "nodes maintenance",
			}},

		{InDirectory, "the keys of Ceph users and the CA", "give Kubernetes, Prometheus and other clients the new csi/kubernetes.yaml, " +
			"ceph.conf and certificates", []string{"keys rotate", "coordinator certificate"}},
		{InDirectory, "the keys of links to mirror peers", "repeat `holdfast mirror invite` and `holdfast mirror connect` with --replace",
			[]string{"mirror invite", "mirror connect"}},
		{InDirectory, "the mount points of volumes", "run `holdfast volume mount`; to delete an old one, first run `chattr -i` on it",
			[]string{"volume mount", "volume umount"}},
		{InDirectory, "the commands of backups (--before, --after)", "`holdfast backup status` names the volumes that had some", nil},
		{InDirectory, "the web page's settings, logins and events, and the certificates of `holdfast ui certificate`", "run `holdfast ui`",
			[]string{"ui", "up --s3-listen", "up --s3-certificate"}},
		{InDirectory, "the list of machines and their invitations", "run `holdfast invite`, and join each machine again", []string{
			"invite", "leave", "nodes remove", "join --name", "join --no-monitor",
		}},
		{InDirectory, "the records of storage stacks", "run `holdfast plan adopt` for each", []string{
			"plan new", "plan grow", "plan adopt", "plan run", "plan activate",
		}},
		{InDirectory, "the flags of `holdfast up`, such as --memory and --listen", "repeat them; the rescued cluster has one monitor", []string{
			"up --mons", "up --coordinators", "up --listen", "up --ceph-addr", "up --port-base", "up --memory", "up --no-csi", "up --agent",
			"join --listen", "join --ceph-addr", "join --port-base", "join --memory", "join --no-csi",
		}},
	}
}

// Situation is what a rescue has, apart from the OSDs.
type Situation struct {
	HasKey       bool // of the copy
	HasDirectory bool // the data directory, or a backup of it
}

// Outcome describes the settings after a rescue that rebuilds the monitors.
func (s Situation) Outcome() (kept, lost []string) {
	for _, one := range All() {
		switch {
		case one.Place == OnOSDs:
			kept = append(kept, one.What)
		case one.Place == InCopy && s.HasKey: // only the running cluster can read the copy
			kept = append(kept, one.What+", unless the keys were exported before the last `holdfast keys rotate`")
		case one.Place == InCopy:
			lost = append(lost, one.What+", unless you pass a current export with --keys, now or later: "+one.Remedy)
		case one.Place == InDirectory && s.HasDirectory:
			lost = append(lost, one.What+", as far as they are newer than this copy of the data directory")
		default:
			lost = append(lost, one.What+": "+one.Remedy)
		}
	}
	return kept, lost
}
