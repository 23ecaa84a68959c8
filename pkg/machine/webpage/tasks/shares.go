package tasks

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// sharesTimeout keeps a hanging server from making the volumes look outdated.
const sharesTimeout = 8 * time.Second

// AddShares adds the shares to the page's lists.
func (m Machine) AddShares(ctx context.Context, to *model.Storage) {
	ctx, cancel := context.WithTimeout(ctx, sharesTimeout)
	defer cancel()
	o, err := shareapi.List.Call(ctx, m.supervisor(), jsonrpc.None{})
	to.ShareNotes = o.Notes
	if err != nil {
		to.SharesError = err.Error()
	}
	for _, e := range o.Shares {
		to.Shares = append(to.Shares, model.Share{Endpoint: e, Host: o.Host})
	}
}

// shareTask makes a call. A change that is stored, but not in effect yet, is a warning.
func shareTask[Request any](
	m Machine, title string, method jsonrpc.Method[Request, shareapi.Overview], request Request, offered string,
) task {
	return task{Title: title, Run: func(ctx context.Context, _ func(string)) (r result, _ error) {
		o, err := method.Call(ctx, m.supervisor(), request)
		pending := o.RequireApplied(m.command())
		r.Warnings = o.Warnings
		if offered != "" {
			o.Shares, r.Warnings = o.Of(offered, ""), append(r.Warnings, o.Notes...)
			pending = o.RequireAvailable(m.command())
		}
		if pending != nil {
			r.Warnings = append(r.Warnings, pending.Error())
		}
		return r, err
	}}
}

// shareRequest always squashes root.
func shareRequest(a action) (shareapi.AddRequest, error) {
	request := shareapi.AddRequest{Name: a.Name, Volume: a.Volume, Size: a.Size}
	if a.Share.Protocol != share.NFS {
		request.SMB = &a.Share.SMB
		return request, nil
	}
	request.NFS = &share.NFSAccess{ReadOnly: a.Share.ReadOnly}
	for _, text := range a.Share.Networks {
		network, err := share.ParseNetwork(text)
		if err != nil {
			return request, err
		}
		request.NFS.Allow = append(request.NFS.Allow, network)
	}
	return request, nil
}

// putShare distinguishes new shares and volumes from existing ones, unlike the command, because its forms do.
func (m Machine) putShare(ctx context.Context, a action) (task, error) {
	request, err := shareRequest(a)
	if err = cmp.Or(share.CheckName(a.Name), err); err != nil {
		return task{}, err
	}
	now, err := shareapi.List.Call(ctx, m.supervisor(), jsonrpc.None{})
	var current model.Settings
	switch existing := now.Of(a.Name, ""); {
	case err != nil:
		return task{}, err
	case a.Verb == model.AddShare && len(existing) > 0:
		return task{}, fault.New(fault.Exists, "share %s already exists: open it to change it, or choose another name", a.Name)
	case a.Verb == model.AddShare:
		request.Volume = cmp.Or(a.Volume, a.Name)
	case len(existing) == 0:
		return task{}, fault.New(fault.NotFound, "share %s no longer exists", a.Name)
	default:
		request.Volume, current = existing[0].Volume, model.ShareSettings(existing, a.Share.Protocol)
	}
	title := fmt.Sprintf("shared %s over %s (%s)", a.Name, a.Share.Protocol, shareapi.Endpoint{SMB: request.SMB, NFS: request.NFS}.Access())
	return withVolumes(m, func(o volumeops.Volumes) (_ task, err error) {
		if request.Size > 0 {
			err = o.Client.CheckNameFree(ctx, "volume", "", request.Volume)
		} else if a.Verb == model.AddShare {
			var v csiclient.Volume
			v, err = FindVolume(ctx, o.Client, request.Volume)
			request.Volume = v.ID
		}
		if err == nil && request.NFS != nil && !request.NFS.ReadOnly {
			err = m.checkNFSWrites(ctx, o, request.Volume)
		}
		request.KeepFiles = m.requireConfined(ctx, o, request.Volume, "prepare it") != nil
		t := shareTask(m, title, shareapi.Add, request, a.Name)
		t.Current = current
		return t, err
	})
}

func (m Machine) removeShare(_ context.Context, a action) (task, error) {
	title := "stopped sharing " + a.Name
	if a.Share.Protocol != "" {
		title += " over " + string(a.Share.Protocol)
	}
	return shareTask(m, title, shareapi.Remove, shareapi.RemoveRequest{Name: a.Name, Protocol: a.Share.Protocol, Force: a.Force}, ""), nil
}

func (m Machine) setSharePassword(_ context.Context, a action) (task, error) {
	hash, err := share.HashPassword(storage.NewSecret(string(a.Password)))
	request := shareapi.PasswordRequest{IsNew: a.Verb == model.AddShareUser, Hash: hash.Reveal()}
	title := "changed the password of share user "
	request.Name = a.Name
	if request.IsNew {
		title = "added share user "
	}
	return shareTask(m, title+a.Name, shareapi.SetPassword, request, ""), err
}

func (m Machine) removeShareUser(ctx context.Context, a action) (task, error) {
	t := shareTask(m, "removed share user "+a.Name, shareapi.RemoveUser, shareapi.UserRequest{Name: a.Name}, "")
	o, err := shareapi.RemoveUser.Call(ctx, m.supervisor(), shareapi.UserRequest{Name: a.Name, DryRun: true})
	t.Warnings = o.Warnings
	return t, err
}

func (m Machine) addShareGroup(_ context.Context, a action) (task, error) {
	request := shareapi.GroupRequest{Name: a.Name, Users: a.Share.SMB.Write, IsNew: true}
	return shareTask(m, fmt.Sprintf("added share group %s with the members %q", a.Name, request.Users), shareapi.ChangeGroup, request, ""), nil
}

func (m Machine) changeShareGroup(ctx context.Context, a action) (task, error) {
	request := shareapi.GroupRequest{Name: a.Name, Users: a.Share.SMB.Write, Replace: true}
	title := fmt.Sprintf("set the members of share group %s to %q", a.Name, request.Users)
	if a.Verb == model.RemoveShareGroup {
		request, title = shareapi.GroupRequest{Name: a.Name, Remove: true}, "removed share group "+a.Name
	}
	t := shareTask(m, title, shareapi.ChangeGroup, request, "")
	groups, err := shareapi.ListGroups.Call(ctx, m.supervisor(), jsonrpc.None{})
	i := slices.IndexFunc(groups, func(g shareapi.Group) bool { return g.Name == a.Name })
	if i < 0 {
		return t, cmp.Or(err, fault.New(fault.NotFound, "group %s no longer exists", a.Name))
	}
	t.Current, request.DryRun = model.GroupSettings(groups, a.Name), true
	o, err := shareapi.ChangeGroup.Call(ctx, m.supervisor(), request)
	t.Warnings = append(lostRights(groups[i], request.Users), o.Warnings...)
	return t, err
}

// lostRights names the members who leave a group, and the group's shares.
func lostRights(g shareapi.Group, staying []string) (warnings []string) {
	leaving := slices.DeleteFunc(slices.Clone(g.Members), func(name string) bool { return slices.Contains(staying, name) })
	add := func(right string, shares []string) {
		if len(leaving) > 0 && len(shares) > 0 {
			warnings = append(warnings, fmt.Sprintf("group %s no longer lets %s %s %s", g.Name, plural.List(leaving, 20), right,
				plural.List(shares, 20)))
		}
	}
	add("write to", g.Write)
	add("read", g.Read)
	return warnings
}

// prepareShare refuses a volume that a command has mounted: its private files may be root's, such as the keys of a service.
func (m Machine) prepareShare(ctx context.Context, a action) (task, error) {
	request := shareapi.PrepareRequest{Name: a.Name, Stop: a.Stop}
	if a.Stop {
		return shareTask(m, "stopped preparing the files of share "+a.Name, shareapi.Prepare, request, ""), nil
	}
	now, err := shareapi.List.Call(ctx, m.supervisor(), jsonrpc.None{})
	existing := now.Of(a.Name, "")
	if err != nil || len(existing) == 0 {
		return task{}, cmp.Or(err, share.ErrNoShare(a.Name))
	}
	return withVolumes(m, func(o volumeops.Volumes) (task, error) {
		err := m.requireConfined(ctx, o, existing[0].Volume, "change the permissions of its files: use `"+m.command()+" share prepare`")
		return shareTask(m, "prepared the files of share "+a.Name, shareapi.Prepare, request, ""), err
	})
}
