package model

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// Settings describe the state of something that a form edits. The page and the backend derive them with the same functions, so that the
// backend can refuse a form that is older than the last change. Each name has a text "setting.NAME" in the page's catalogue.
type Settings map[string]string

// NoRule is the rule of a schedule that keeps nothing.
const NoRule = "none"

// ScheduleSettings describes a volume's schedule. The rows are those of one volume; the first has its rules.
func ScheduleSettings(rows []statusapi.Protected) Settings {
	s := Settings{"snapshots": NoRule, "backups": NoRule, "target": "", "at": ""}
	if len(rows) == 0 {
		return s
	}
	s["snapshots"], s["backups"] = cmp.Or(rows[0].Snapshots, NoRule), cmp.Or(rows[0].Backups, NoRule)
	if s["backups"] != NoRule {
		s["target"] = rows[0].Target
	}
	if rows[0].Options != nil {
		s["at"] = rows[0].Options.At
	}
	return s
}

// ShareSettings describes one protocol of a share, which may lack that protocol. The endpoints are those of one share.
func ShareSettings(endpoints []shareapi.Endpoint, protocol share.Protocol) Settings {
	smb, nfs := &share.SMBAccess{}, &share.NFSAccess{}
	for _, e := range endpoints {
		smb, nfs = cmp.Or(e.SMB, smb), cmp.Or(e.NFS, nfs)
	}
	if protocol != share.NFS {
		return Settings{"writers": sortedList(smb.Write), "readers": sortedList(smb.Read), "time-machine": strconv.FormatBool(smb.TimeMachine)}
	}
	var networks []string
	for _, network := range nfs.Allow {
		networks = append(networks, network.String())
	}
	return Settings{
		"networks": sortedList(networks), "read-only": strconv.FormatBool(nfs.ReadOnly), "no-root-squash": strconv.FormatBool(nfs.NoRootSquash),
	}
}

// GroupSettings describes a group of a share's users, which may not exist.
func GroupSettings(groups []shareapi.Group, name string) Settings {
	for _, g := range groups {
		if g.Name == name {
			return Settings{"members": sortedList(g.Members)}
		}
	}
	return Settings{"members": ""}
}

// DiskSettings describes the name that a user has given a disk.
func DiskSettings(d agentapi.Disk) Settings { return Settings{"label": d.Label} }

// Settings describes an account's role.
func (a Account) Settings() Settings { return Settings{"role": string(a.Role)} }

// Settings describes a user's keys, so that a rotation revokes no key that its form did not show.
func (u BucketUser) Settings() Settings { return Settings{"keys": sortedList(u.Keys)} }

// Settings describes a target for notifications that has no secrets.
func (s Server) Settings() Settings {
	return Settings{"server": s.Address.Reveal(), "sender": s.From, "recipients": strings.Join(s.To, ", "), "login": s.Login}
}

func sortedList(items []string) string {
	return strings.Join(slices.Sorted(slices.Values(items)), ", ")
}
