package shares

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// parseSpec returns a share without an ID and a volume. The CRD has checked the rules that concern several fields.
func parseSpec(s *v1alpha1.Share) (share.Share, error) {
	wanted := share.Share{Name: s.Name, Default: share.IfEmpty}
	if err := share.CheckName(s.Name); err != nil {
		return wanted, newProblem(v1alpha1.ReasonInvalidSpec, "metadata.name: %v", err)
	}
	if smb := s.Spec.SMB; smb != nil {
		wanted.SMB = &share.SMBAccess{ // an empty list becomes nil, as in the stored state
			Write: slices.Sorted(slices.Values(smb.Write)), Read: slices.Sorted(slices.Values(smb.Read)), TimeMachine: smb.TimeMachine,
		}
		wanted.Prepare = smb.PrepareFiles
		for _, name := range wanted.SMB.Users() {
			if err := share.CheckUserName(name); err != nil {
				return wanted, newProblem(v1alpha1.ReasonInvalidSpec, "spec.smb: %v", err)
			}
		}
	}
	if nfs := s.Spec.NFS; nfs != nil {
		wanted.NFS = &share.NFSAccess{ReadOnly: nfs.ReadOnly, NoRootSquash: nfs.NoRootSquash}
		for _, text := range nfs.Allow {
			network, err := share.ParseNetwork(text)
			if err != nil {
				return wanted, newProblem(v1alpha1.ReasonInvalidSpec, "spec.nfs.allow: %v", err)
			}
			wanted.NFS.Allow = append(wanted.NFS.Allow, network)
		}
	}
	return wanted, nil
}

// networksOfNodes returns the nodes' addresses and pod networks that a larger allowed network contains. The connections of any tenant's
// pod can have such an address, as do all clients of a load balancer that hides their own.
func networksOfNodes(nodes []corev1.Node, allow []netip.Prefix) (list []netip.Prefix) {
	for _, node := range nodes {
		texts := slices.Clone(node.Spec.PodCIDRs)
		for _, a := range node.Status.Addresses {
			texts = append(texts, a.Address)
		}
		for _, text := range texts {
			own, err := share.ParseNetwork(text) // it may be a host name
			contains := func(p netip.Prefix) bool { return p.Overlaps(own) && p.Bits() < own.Bits() }
			if err == nil && slices.ContainsFunc(allow, contains) && !slices.Contains(allow, own) {
				list = append(list, own)
			}
		}
	}
	slices.SortFunc(list, netip.Prefix.Compare)
	return slices.Compact(list)
}

// configure makes a share the only one of a configuration.
func configure(c *share.Config, wanted share.Share) (hasChanged bool, err error) {
	if reflect.DeepEqual(c.Shares, []share.Share{wanted}) {
		return false, nil
	}
	c.Revision++
	names := cmp.Or(wanted.SMB, &share.SMBAccess{}).Users()
	c.Users = slices.DeleteFunc(c.Users, func(u share.User) bool { return !slices.Contains(names, u.Name) })
	for _, name := range names {
		if c.User(name) == nil {
			err = cmp.Or(err, c.AddUser(name))
		}
	}
	if wanted.ID == 0 {
		return true, cmp.Or(err, c.Put(wanted))
	}
	c.Shares = []share.Share{wanted}
	return true, err
}

// readPasswords returns the hashes by UID. A user without a password is a flaw, and cannot log in.
func (p *pass) readPasswords(ctx context.Context, smb *v1alpha1.ShareSMB, users []share.User) (map[int]string, error) {
	hashes := map[int]string{}
	if smb == nil {
		return hashes, nil
	}
	report := func(format string, args ...any) {
		p.flaw = cmp.Or(p.flaw, newProblem(v1alpha1.ReasonPasswordMissing, format, args...))
	}
	var secret corev1.Secret
	switch err := p.API.Get(ctx, client.ObjectKey{Namespace: p.claim.Namespace, Name: smb.UsersSecret}, &secret); {
	case apierrors.IsNotFound(err):
		report("the Secret %s does not exist: create it with a key for each user, whose value is the password", smb.UsersSecret)
	case apierrors.IsForbidden(err):
		report("the operator may not read the Secret %s: run `kubectl -n %s create role %s --verb=get --resource=secrets "+
			"--resource-name=%[1]s` and `kubectl -n %[2]s create rolebinding %[3]s --role=%[3]s --serviceaccount=%[4]s:holdfast-operator`",
			shell.Quote(smb.UsersSecret), shell.Quote(p.claim.Namespace), shell.Quote("holdfast-"+smb.UsersSecret), shell.Quote(p.Namespace))
	case err != nil:
		return nil, fmt.Errorf("read the Secret %s: %w", smb.UsersSecret, err)
	}
	for _, u := range users {
		password, exists := secret.Data[u.Name]
		switch hash, err := share.HashPassword(userfile.Secret(password)); {
		case !exists:
			report("%s cannot log in: add the key %[1]s with a password to the Secret %s", u.Name, smb.UsersSecret)
		case err != nil:
			report("%s cannot log in: correct the Secret %s: %v", u.Name, smb.UsersSecret, err)
		default:
			hashes[u.UID] = hash.Reveal()
		}
	}
	return hashes, nil
}
