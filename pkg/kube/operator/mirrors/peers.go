package mirrors

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/link"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
)

const tokenKey = "token"

// reportToPeers shows why no peer can be reconciled.
func (c *Controller) reportToPeers(ctx context.Context, failure error) {
	if failure == nil {
		return
	}
	objects, _ := c.listPeers(ctx) // the next pass tries again
	for _, object := range objects {
		_ = c.writeStatus(ctx, object.DeepCopy(), &object, v1alpha1.ReasonReconcileFailed, failure.Error())
	}
}

func (c *Controller) writeStatus(ctx context.Context, before, after *v1alpha1.MirrorPeer, reason, message string) error {
	conditions.SetReady(&after.Status.Conditions, after.Generation, conditions.Readiness{Reason: reason, Message: message})
	after.Status.ObservedGeneration = conditions.Set(&after.Status.Conditions, before.Status.Conditions, nil)
	if equality.Semantic.DeepEqual(before, after) {
		return nil
	}
	if err := c.API.Status().Patch(ctx, after, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("write the status of the MirrorPeer %s: %w", after.Name, err)
	}
	return nil
}

func (s *service) reconcilePeer(ctx context.Context, object *v1alpha1.MirrorPeer, all mirrorapi.Overview) error {
	before, stored := object.DeepCopy(), mirrorapi.Peer{}
	if i := slices.IndexFunc(all.Peers, func(p mirrorapi.Peer) bool { return p.Name == object.Name }); i >= 0 {
		stored = all.Peers[i]
	}
	isLinked, err := s.ensureLink(ctx, object, stored)
	err = errors.Join(err, s.deleteOnRequest(ctx, object))
	object.Status.Used, object.Status.Mirrors = resource.NewQuantity(int64(stored.Used), resource.BinarySI), nil
	for _, d := range s.mirrors.Details() {
		if !isListed(object, d) {
			continue
		}
		state := stateOf(d)
		if failed := s.unlock(ctx, object, d); failed != nil {
			state.Message = failed.Error()
		}
		object.Status.Mirrors = append(object.Status.Mirrors, *state)
	}
	reason, message := v1alpha1.ReasonWorks, "connected"
	switch {
	case errors.Is(err, fault.Invalid):
		reason, message = v1alpha1.ReasonInvalidSpec, err.Error()
	case err != nil:
		reason, message = v1alpha1.ReasonReconcileFailed, err.Error()
	case !isLinked:
		reason, message = v1alpha1.ReasonNotConnected, "the link is being set up"
	case stored.InvitedUntil.After(time.Now()):
		reason, message = v1alpha1.ReasonInvited, fmt.Sprintf("give the token in the Secret %s to the other cluster, until %s",
			object.Spec.TokenSecretName, stored.InvitedUntil.Format(time.RFC3339))
	case !stored.InvitedUntil.IsZero():
		reason, message = v1alpha1.ReasonNotConnected, "the invitation has expired: set a new value of the annotation "+v1alpha1.RenewInvitation
	case stored.Link != mirrorapi.Connected:
		reason, message = v1alpha1.ReasonNotConnected, stored.Link
	}
	return s.writeStatus(ctx, before, object, reason, message)
}

// isListed includes the mirrors of removed peers, so that their copies can be deleted.
func isListed(object *v1alpha1.MirrorPeer, d mirrorapi.Details) bool {
	return d.Of != nil && (d.Peer == object.Name || !d.HasPeer)
}

func requestOf(object *v1alpha1.MirrorPeer) (mirrorapi.PeerRequest, error) {
	limit := cmp.Or(object.Spec.BandwidthLimit, &resource.Quantity{}).Value()
	if limit < 0 || object.Spec.Space.Sign() < 0 {
		return mirrorapi.PeerRequest{}, fault.New(fault.Invalid, "spec.space and spec.bandwidthLimit must not be negative")
	}
	return mirrorapi.PeerRequest{
		Name: object.Name, Owner: string(object.UID), Replace: true, Address: object.Spec.Address,
		Space: new(storage.Bytes(object.Spec.Space.Value())),
		Keep:  new(cmp.Or(backups.RuleOf(object.Spec.Keep), mirror.DefaultKeep())), BandwidthLimit: new(storage.Bytes(limit)),
	}, nil
}

// ensureLink reports whether the stored peer has the link that the object specifies.
func (s *service) ensureLink(ctx context.Context, object *v1alpha1.MirrorPeer, stored mirrorapi.Peer) (bool, error) {
	request, err := requestOf(object)
	if err != nil {
		return false, err
	}
	text, err := s.readSecret(ctx, object.Spec.TokenSecretName, tokenKey)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	token, unusable := link.ParseToken(string(text))
	hasToken := unusable == nil && link.IDOf(token.Other) == stored.LinkID
	if object.Spec.Invite != nil {
		if request.Address, err = s.ensureService(ctx, object); err != nil {
			return false, err
		}
		isDelivered := hasToken && slices.Contains(token.Addresses, request.Address)
		if stored.Listen == "" || !stored.InvitedUntil.IsZero() && !isDelivered ||
			object.Annotations[v1alpha1.RenewInvitation] != object.Status.RenewRequest && object.Annotations[v1alpha1.RenewInvitation] != "" {
			return false, s.invite(ctx, object, request)
		}
		request.Address = ""
	} else if !hasToken && (err == nil || stored.Name == "" || stored.Listen != "") { // the Secret may be deleted once it is used
		if err = cmp.Or(err, unusable); err != nil {
			return false, fault.New(fault.Invalid, "spec.tokenSecretName: %v", err)
		}
		request.Token = text
		_, err = s.tasks.run("connect/"+object.Name+"/"+link.IDOf(token.Other), func(ctx context.Context) error {
			_, err := s.commands.Connect(ctx, request)
			return err
		})
		return false, err
	}
	if *request.Space != stored.Space || request.Keep.String() != stored.Keep || *request.BandwidthLimit != stored.BandwidthLimit ||
		request.Address != "" && !slices.Contains(stored.Addresses, request.Address) {
		_, err = s.commands.Set(ctx, request)
		return true, err
	}
	return true, nil
}

func (s *service) invite(ctx context.Context, object *v1alpha1.MirrorPeer, request mirrorapi.PeerRequest) error {
	request.Listen = ":" + mirrorapi.DefaultPort
	invitation, err := s.commands.Invite(ctx, request)
	if err != nil {
		return err
	}
	object.Status.RenewRequest = object.Annotations[v1alpha1.RenewInvitation]
	return s.writeSecret(ctx, ownedBy(object, object.Spec.TokenSecretName), tokenKey, []byte(invitation.Token))
}

func (s *service) unlock(ctx context.Context, object *v1alpha1.MirrorPeer, d mirrorapi.Details) error {
	if !d.Locked || d.Peer != object.Name || object.Spec.PassphraseSecretName == "" {
		return nil
	}
	var secret corev1.Secret
	if err := s.API.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: object.Spec.PassphraseSecretName}, &secret); err != nil {
		return fmt.Errorf("spec.passphraseSecretName: %w", err)
	}
	request := mirrorapi.UnlockRequest{Volume: d.Volume}
	for _, value := range secret.Data {
		if export, err := keyexport.Parse(bytes.NewReader(value)); err == nil {
			request.Passphrases = append(request.Passphrases, export.Passphrase, export.OldPassphrase)
		} else {
			text := userfile.Text(value)
			variants := [][]byte{value, bytes.TrimRight(value, "\r\n"), text, bytes.TrimRight(text, "\r\n")}
			slices.SortFunc(variants, bytes.Compare)
			request.Passphrases = append(request.Passphrases, slices.CompactFunc(variants, bytes.Equal)...)
		}
	}
	_, err := s.tasks.run("unlock/"+d.Volume, func(ctx context.Context) error {
		s.unlocking.Lock()
		defer s.unlocking.Unlock()
		_, err := s.commands.Unlock(ctx, request)
		return err
	})
	return err
}

// place refuses the claims of other namespaces than the peer's.
func (s *service) place(ctx context.Context, peer, id, volume string, claim *mirrorapi.Claim) (mirror.Placement, error) {
	object, err := s.peer(ctx, peer)
	if err != nil {
		return mirror.Placement{}, err
	}
	if claim == nil {
		claim = &mirrorapi.Claim{Namespace: object.Spec.Namespaces[0], Name: strings.Trim(strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
				return r
			}
			return '-'
		}, strings.ToLower(volume)), "-")}
	}
	if !claim.IsValid() {
		claim.Name = "volume-" + strings.ToLower(id[:8])
	}
	if !slices.Contains(object.Spec.Namespaces, claim.Namespace) {
		return mirror.Placement{}, fault.New(fault.Denied, "spec.namespaces of its MirrorPeer %s does not list %s", peer, claim.Namespace)
	}
	return mirror.Placement{Names: []string{nameFor(peer + "/" + id)}, Claim: claim}, nil
}
