package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

type shareRow struct {
	model.Share
	Badge badge
}

// KnowsShares reports whether the list of shares is current.
func (v sharesView) KnowsShares() bool {
	return v.IsCurrent(model.FromVolumes) && v.Storage.SharesError == ""
}

// Shares lists the shares. On the page of a volume or of a share, it lists only their own.
func (v sharesView) Shares() listOf[shareRow] {
	var rows []shareRow
	of := v.Volume()
	for _, s := range v.Storage.Shares {
		if of != nil && (!of.Shared || s.Volume != v.nameInLists(*of)) || v.Page == "share" && s.Title() != v.Query.Get("name") {
			continue
		}
		tones := map[share.State]string{share.Available: fine, share.Recovering: busy, share.Starting: busy, share.Unavailable: bad}
		shown := shareRow{s, v.badge(unknown, "state.unknown")}
		if tone := tones[s.State]; tone != "" && v.KnowsShares() {
			shown.Badge = v.badge(tone, "share."+string(s.State))
		}
		rows = append(rows, shown)
	}
	return pageOf(v.view, "shares", rows, listBytes/2, func(r shareRow) int {
		return 300 + 4*len(r.Title()) +
			escapedLength(r.Access()+r.Reason)
	})
}

// shareSettings has the values of a share's forms.
type shareSettings struct {
	SMB      share.SMBAccess
	NFS      share.NFSAccess
	proposed string
}

// ShareSettings proposes that the only user may write to a new share.
func (v sharesView) ShareSettings() (s shareSettings) {
	if users := v.Details.ShareUsers; v.Page == "shares" && len(users) == 1 {
		s.proposed = users[0].Name
	}
	for _, row := range v.Shares().Items {
		if v.Page == "share" {
			s.SMB, s.NFS = *cmp.Or(row.SMB, &s.SMB), *cmp.Or(row.NFS, &s.NFS)
		}
	}
	return s
}

// SettingsOf describes a protocol of the share's page.
func (v sharesView) SettingsOf(protocol string) model.Settings {
	var endpoints []shareapi.Endpoint
	for _, row := range v.Shares().Items {
		endpoints = append(endpoints, row.Endpoint)
	}
	return model.ShareSettings(endpoints, share.Protocol(protocol))
}

// GroupSettings describes a group of the page Shares.
func (v sharesView) GroupSettings(name string) model.Settings {
	return model.GroupSettings(v.Details.ShareGroups, name)
}

// ShareGrantees returns the groups with their mark, and the users.
func (v sharesView) ShareGrantees() (names []string) {
	for _, g := range v.Details.ShareGroups {
		names = append(names, share.GroupMark+g.Name)
	}
	for _, u := range v.Details.ShareUsers {
		names = append(names, u.Name)
	}
	return names
}

// MemberFields returns a checkbox for each user, whose name is its label.
func (v sharesView) MemberFields(f form, members []string) (list []field) {
	for _, u := range v.Details.ShareUsers {
		list = append(list, f.Checkbox(userPrefix+u.Name, u.Name, slices.Contains(members, u.Name)))
	}
	return list
}

func (s shareSettings) RightOf(user string) string {
	switch {
	case slices.Contains(s.SMB.Write, user) || user == s.proposed:
		return "write"
	case slices.Contains(s.SMB.Read, user):
		return "read"
	}
	return "none"
}

func (s shareSettings) Networks() string {
	var list []string
	for _, network := range s.NFS.Allow {
		list = append(list, network.String())
	}
	return strings.Join(list, ", ")
}

// LinkToShared returns the URL of a share's volume.
func (v sharesView) LinkToShared(name string) string {
	for _, x := range v.Storage.Volumes {
		if x.Shared && v.nameInLists(x) == name {
			return link("volume", "id", x.LinkID())
		}
	}
	return "storage"
}
