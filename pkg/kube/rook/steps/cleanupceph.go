package steps

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/check"
)

// The users that Rook creates for itself. Those of ceph-csi end with the generation of their key.
var (
	cephCSIUser          = regexp.MustCompile(`^client\.csi-(rbd|cephfs)-(node|provisioner)(\.\d+)?$`)
	rookUsers            = []string{"client.rbd-mirror-peer", "client.crash", "client.ceph-exporter", "client.admin-rotator"}
	rookS3Administrators = []string{"rgw-admin-ops-user", "dashboard-admin"}
)

// isRookUser reports whether Rook has created a Ceph user. It names a gateway's user after the store, with dots for dashes, and a letter.
func isRookUser(name string, stores []string) bool {
	return cephCSIUser.MatchString(name) || slices.Contains(rookUsers, name) || slices.ContainsFunc(stores, func(store string) bool {
		return regexp.MustCompile(`^client\.rgw\.` + regexp.QuoteMeta(strings.ReplaceAll(store, "-", ".")) + `\.[a-z]{1,2}$`).MatchString(name)
	})
}

// findCredentials leaves out the users that one of Holdfast's resources describes.
func (c *cleanup) findCredentials(ctx context.Context) ([]Remnant, error) {
	resources, err := list[struct {
		item
		Spec struct{ Store string }
	}](ctx, c.client, "cephclients.holdfast.io,cephobjectstores.holdfast.io,cephobjectstoreusers.holdfast.io")
	if err != nil {
		return nil, err
	}
	var described, stores []string
	for _, o := range resources {
		switch o.Kind {
		case "CephClient":
			described = append(described, "client."+o.Metadata.Name)
		case "CephObjectStore":
			described = append(described, config.Ref{Kind: config.RGW, ID: o.Metadata.Name}.Entity())
		default:
			described = append(described, o.Spec.Store+"/"+o.Metadata.Name)
		}
	}
	for _, o := range c.planned("CephObjectStore") {
		stores = append(stores, check.NameOf(o))
	}
	monitor, _, err := c.client.MonitorPod(ctx, kubectl.MonContainer)
	if err != nil {
		return nil, err
	}
	inPod := c.client.AsAdministrator(monitor)
	found, err := c.findCephUsers(ctx, commands.Tool{Runner: inPod}, stores)
	if err != nil {
		return nil, fmt.Errorf("read Ceph's users and their connections: %w", err)
	}
	for _, store := range stores {
		administrators, err := findS3Administrators(ctx, inPod, store)
		if err != nil {
			return nil, fmt.Errorf("read the object store %s: %w", store, err)
		}
		found = append(found, administrators...)
	}
	return slices.DeleteFunc(found, func(r Remnant) bool { return slices.Contains(described, r.Name) }), nil
}

func (c *cleanup) findCephUsers(ctx context.Context, ceph commands.Tool, stores []string) (found []Remnant, err error) {
	users, err := commands.AuthList(ctx, ceph)
	if err != nil {
		return nil, err
	}
	sessions, err := admin.MonitorSessions(ctx, ceph)
	for _, u := range users {
		if !isRookUser(u.Name, stores) {
			continue
		}
		r := Remnant{Kind: CephUser, Name: u.Name, stage: ofCredentials, remove: func(ctx context.Context) error {
			return commands.AuthRemove(ctx, ceph, u.Name)
		}}
		// An address does not tell ceph-csi's idle connections from others, because of NAT and the host network.
		mayBeIdle := cephCSIUser.MatchString(u.Name) && !c.hasStoppedCephCSI && slices.ContainsFunc(c.pods, c.csi.stops)
		for _, s := range sessions {
			if s.User == u.Name {
				r.UsedBy = append(r.UsedBy, "a connection from "+s.Peer.Address)
			}
		}
		if mayBeIdle && len(r.UsedBy) > 0 {
			r.Detail, r.UsedBy = "if the end of ceph-csi closes "+strings.Join(r.UsedBy, ", "), nil
		}
		if cephCSIUser.MatchString(u.Name) {
			r.Stays = c.csi.keysNeededBy
		}
		found = append(found, r)
	}
	return found, err
}

func findS3Administrators(ctx context.Context, inPod command.Runner, store string) (found []Remnant, err error) {
	tool := s3.Tool{Runner: inPod, Args: s3.Zone(store)}
	users, err := tool.Users(ctx)
	for _, user := range rookS3Administrators {
		if !slices.Contains(users, user) {
			continue
		}
		buckets, err := tool.Buckets(ctx, user)
		if err != nil {
			return nil, err
		}
		r := Remnant{Kind: S3User, Name: store + "/" + user, stage: ofCredentials, remove: func(ctx context.Context) error {
			return tool.RemoveUser(ctx, user)
		}}
		for _, bucket := range buckets {
			r.UsedBy = append(r.UsedBy, "the bucket "+bucket)
		}
		found = append(found, r)
	}
	return found, err
}
