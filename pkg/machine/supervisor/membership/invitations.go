package membership

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const maxInvitation = 7 * 24 * time.Hour

// Invite opens an invitation for another machine.
func (iv *Inviter) Invite(ctx context.Context, request machineapi.InviteRequest) (machineapi.Invitation, error) {
	if request.Valid <= 0 || request.Valid > maxInvitation {
		return machineapi.Invitation{}, fault.New(fault.Invalid, "a token can be valid for up to %s, not for %s", maxInvitation, request.Valid)
	}
	ca, err := pki.ReadCA(iv.CoordinatorDir(installation.CADir))
	if err != nil {
		return machineapi.Invitation{}, err
	}
	me := iv.Self()
	address, err := netip.ParseAddrPort(me.At(me.Ports.Supervisor))
	if err != nil {
		return machineapi.Invitation{}, fmt.Errorf("read this machine's address: %w", err)
	}
	token, err := roster.NewToken(address, ca.Cert)
	if err != nil {
		return machineapi.Invitation{}, err
	}
	var stored roster.Invitation
	err = iv.Member.ChangeRoster(ctx, "invited a machine", func(r *roster.Roster) error {
		stored = r.Invite(token, me.Name, time.Now(), time.Now().Add(request.Valid))
		return nil
	})
	return machineapi.Invitation{
		ID: stored.ID(), Token: token.Reveal(), Expires: stored.Expires.Truncate(time.Second), Address: address.String(),
		Unencrypted: !iv.Roster().Ceph.Encrypted,
	}, err
}

// Invitations reads the coordinators' log even if it cancels nothing, because this machine's roster may lack a new invitation.
func (iv *Inviter) Invitations(ctx context.Context, request machineapi.InvitationsRequest) (list []statusapi.OpenInvitation, err error) {
	action := ""
	if request.Cancel {
		action = "cancelled an invitation"
	}
	err = iv.Member.ChangeRoster(ctx, action, func(r *roster.Roster) error {
		chosen := r.OpenInvitations(time.Now())
		if request.ID != machineapi.AllInvitations {
			if chosen = slices.DeleteFunc(chosen, func(i roster.Invitation) bool { return i.ID() != request.ID }); len(chosen) == 0 {
				// The ID is not repeated, because it may be a token.
				return fault.New(fault.NotFound, "no open invitation has this ID: see `%s`. If a machine has already used it, `%s` shows it",
					datadir.Command(iv.Dir, "invite", "--list"), datadir.Command(iv.Dir, "nodes", "list"))
			}
		}
		list = DescribeInvitations(r, chosen)
		if request.Cancel {
			r.Cancel(chosen)
		}
		return nil
	})
	return list, err
}

// DescribeInvitations returns the open invitations for the status.
func DescribeInvitations(r *roster.Roster, open []roster.Invitation) []statusapi.OpenInvitation {
	list := []statusapi.OpenInvitation{}
	for _, i := range open {
		list = append(list, statusapi.OpenInvitation{
			ID: i.ID(), By: i.By, Expires: i.Expires.Truncate(time.Second), Used: i.Key != "", UsedBy: r.JoiningWith(i),
		})
	}
	return list
}
