package shares

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// ForPage lists the Shares of all namespaces for the web page. Like Checks, it omits the messages, which tenants influence.
func (c *Controller) ForPage(ctx context.Context) (shown []model.Share, _ error) {
	if c == nil {
		return nil, nil
	}
	if c.isOff.Load() {
		return nil, fault.New(fault.Unavailable, "the operator cannot read Shares: apply the current CRDs and deploy/operator.yaml")
	}
	list, err := c.list(ctx, metav1.NamespaceAll)
	for _, s := range list {
		add := func(e shareapi.Endpoint, status *v1alpha1.ShareEndpoint) {
			e.Name, e.Volume, e.State = s.Name, s.Namespace+"/"+s.Spec.ClaimName, share.Unknown
			if status != nil {
				e.Limits = status.Limits
				e.State = share.State(status.State)
				if status.ClientCount != nil {
					e.Clients = append([]string{}, status.Clients...)
				}
				if status.Path == "" && e.Responds() {
					e.State = share.Unavailable
				}
			}
			describe := "run `kubectl " + shell.Join("-n", s.Namespace, "describe", "shares.holdfast.io", s.Name) + "`"
			if !meta.IsStatusConditionTrue(s.Status.Conditions, v1alpha1.Ready) {
				e.Reason = "it is not ready: " + describe
			} else if len(s.Status.Warnings) > 0 {
				e.Warnings = []string{"it has a warning: " + describe}
			}
			shown = append(shown, model.Share{Endpoint: e, Namespace: s.Namespace, Host: s.Status.Address})
		}
		if smb := s.Spec.SMB; smb != nil {
			access := &share.SMBAccess{Write: smb.Write, Read: smb.Read, TimeMachine: smb.TimeMachine}
			add(shareapi.Endpoint{Protocol: share.SMB, SMB: access}, s.Status.SMB)
		}
		if nfs := s.Spec.NFS; nfs != nil {
			access := &share.NFSAccess{ReadOnly: nfs.ReadOnly, NoRootSquash: nfs.NoRootSquash}
			for _, text := range nfs.Allow {
				if network, invalid := share.ParseNetwork(text); invalid == nil {
					access.Allow = append(access.Allow, network)
				}
			}
			add(shareapi.Endpoint{Protocol: share.NFS, NFS: access}, s.Status.NFS)
		}
	}
	return shown, err
}
