package roster

import (
	"net/netip"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Invitation is the stored part of a token. The secret is not stored.
type Invitation struct {
	Hash    string    `json:"hash"`
	Expires time.Time `json:"expires"`
	// Key is the hash of the key that has used the token. That key may use it again, because a join can be interrupted.
	Key string `json:"key,omitempty"`
	// By is the machine that has issued the token. It is empty in the rosters of early versions.
	By string `json:"by,omitempty"`
}

// ID identifies the invitation to users. It does not help to guess the secret.
func (i Invitation) ID() string { return i.Hash[:min(len(i.Hash), 8)] }

// keepExpired is how long an invitation stays listed after it has expired, so that its holder learns the reason for the refusal.
const keepExpired = 24 * time.Hour

// Invite stores an invitation. It also forgets old invitations. A machine that used one and never started stays listed, because it may
// have the cluster's keys.
func (r *Roster) Invite(t Token, by string, now, expires time.Time) Invitation {
	r.Invitations = slices.DeleteFunc(r.Invitations, func(i Invitation) bool { return now.Sub(i.Expires) > keepExpired })
	r.Invitations = append(r.Invitations, Invitation{Hash: pki.HashOf(t.Secret), Expires: expires.UTC(), By: by})
	return r.Invitations[len(r.Invitations)-1]
}

// JoiningWith returns the name of the machine that has used an invitation and has not started yet, or "".
func (r *Roster) JoiningWith(i Invitation) string {
	if at := slices.IndexFunc(r.Machines, func(m Machine) bool { return m.Key == i.Key && m.Stage == Joining }); at >= 0 {
		return r.Machines[at].Name
	}
	return ""
}

// OpenInvitations returns the invitations with which a machine that is not a member can still get the cluster's keys.
func (r *Roster) OpenInvitations(now time.Time) []Invitation {
	return slices.DeleteFunc(slices.Clone(r.Invitations), func(i Invitation) bool {
		hasJoined := slices.ContainsFunc(r.Members(), func(m Machine) bool { return m.Key == i.Key })
		return !i.Expires.After(now) || hasJoined || slices.Contains(r.Revoked, i.Key)
	})
}

// Cancel drops invitations. It revokes a key that has used one and is no longer listed, because no removal can name that machine.
func (r *Roster) Cancel(list []Invitation) {
	for _, i := range list {
		isListed := slices.ContainsFunc(r.Machines, func(m Machine) bool { return m.Key == i.Key })
		if i.Key != "" && !isListed && !slices.Contains(r.Revoked, i.Key) {
			r.Revoked = append(r.Revoked, i.Key)
		}
	}
	r.Invitations = slices.DeleteFunc(r.Invitations, func(i Invitation) bool {
		return slices.ContainsFunc(list, func(cancelled Invitation) bool { return cancelled.Hash == i.Hash })
	})
}

// dropInvitationsOf drops the unused invitations that a machine may have issued, because its terminal or its disk may show their tokens.
func (r *Roster) dropInvitationsOf(name string) {
	r.Invitations = slices.DeleteFunc(r.Invitations, func(i Invitation) bool { return i.Key == "" && (i.By == name || i.By == "") })
}

const inviteAgain = "run `holdfast invite` on a machine of the cluster to get a new one"

// CheckInvitation returns the invitation for a secret, or fault.Denied unless the machine with this key may use it now.
func (r *Roster) CheckInvitation(secret storage.Secret, key string, now time.Time) (*Invitation, error) {
	hash := pki.HashOf(secret)
	i := slices.IndexFunc(r.Invitations, func(i Invitation) bool { return i.Hash == hash })
	switch {
	case i < 0:
		return nil, fault.New(fault.Denied, "the cluster does not know this token, or it was cancelled: %s", inviteAgain)
	case r.Invitations[i].Key != "" && r.Invitations[i].Key != key, slices.Contains(r.Revoked, key):
		return nil, fault.New(fault.Denied, "the token has already been used: %s", inviteAgain)
	case !r.Invitations[i].Expires.After(now):
		return nil, fault.New(fault.Denied, "the token expired at %s: %s", r.Invitations[i].Expires.Format(time.RFC3339), inviteAgain)
	}
	return &r.Invitations[i], nil
}

// Admit adds a machine that has a token. It replaces an earlier attempt of the same machine that was interrupted.
func (r *Roster) Admit(secret storage.Secret, m Machine, now time.Time) error {
	if _, err := r.CheckInvitation(secret, m.Key, now); err != nil {
		return err
	}
	if m.Name == "localhost" { // only the first machine may keep it, because its data is placed under that name
		return fault.New(fault.Invalid, `"localhost" cannot be the name of a machine, because every machine calls itself that: `+
			"set a host name, or choose a name with --name")
	}
	return r.add(secret, m, now)
}

// Readmit lets a reinstalled machine take the place of the member with its name. The former key is revoked. The former monitors and
// coordinators, whose stores are gone, belong to no machine until the leader has dropped them.
func (r *Roster) Readmit(secret storage.Secret, m Machine, now time.Time) error {
	listed := r.Machine(m.Name)
	if listed == nil || listed.Stage == Removed {
		return r.Admit(secret, m, now)
	}
	former := *listed
	listed.Stage = Joining
	if err := r.add(secret, m, now); err != nil {
		return err
	}
	listed = r.Machine(m.Name)
	listed.First, listed.Stays = former.First, former.Stays || former.Stage == Leaving
	listed.NoMonitor = m.NoMonitor || former.NoMonitor
	if former.Key != m.Key {
		r.Revoked = append(r.Revoked, former.Key)
		if former.NextKey != "" {
			r.Revoked = append(r.Revoked, former.NextKey)
		}
		r.dropInvitationsOf(m.Name)
	}
	for i, monitor := range r.Ceph.Monitors {
		if monitor.Node == m.Name {
			r.Ceph.Monitors[i].Node = ""
		}
	}
	for i, c := range r.Coordinators {
		if c.Machine == m.Name {
			r.Coordinators[i].Machine = ""
		}
	}
	return nil
}

func (r *Roster) add(secret storage.Secret, m Machine, now time.Time) error {
	invitation, err := r.CheckInvitation(secret, m.Key, now)
	if err != nil {
		return err
	}
	if err := CheckName(m.Name); err != nil {
		return err
	}
	if ip, err := netip.ParseAddr(m.Address); err != nil || ip.String() != m.Address || !ip.IsGlobalUnicast() || ip.Zone() != "" {
		return fault.New(fault.Invalid, "other machines cannot reach the address %q: choose another one with --ceph-addr", m.Address)
	}
	attempt := func(other Machine) bool {
		return other.Stage == Joining && (other.Key == m.Key || other.Name == m.Name)
	}
	for _, other := range r.Machines {
		switch {
		case attempt(other):
		case other.Name == m.Name && other.Stage == Removed:
			return fault.New(fault.Busy, "the removal of the former machine %s has not finished: see `holdfast status` in the cluster", m.Name)
		case other.Name == m.Name || other.Key == m.Key:
			return fault.New(fault.Exists, "the cluster already has a machine named %s, and this one has none of its OSDs. Connect its disks, "+
				"or choose another name with --name. If the disks are lost, first run `holdfast nodes remove %s` in the cluster",
				other.Name, shell.Quote(other.Name))
		}
	}
	invitation.Key = m.Key
	m.Stage, m.First, m.Maintenance = Joining, false, Maintenance{}
	r.Machines = append(slices.DeleteFunc(r.Machines, attempt), m)
	return nil
}
