package shares

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file finds the dangers of a Share that works. They name no pod and no node, because tenants read them.

const unpreparedWarning = "the SMB users may be unable to change the claim's files. With spec.smb.prepareFiles: true, " +
	shareapi.PrepareEffect + ". With false, this warning ends"

func spaceOf(s storage.Space) v1alpha1.ShareSpace {
	switch {
	case s.IsFull():
		return v1alpha1.ShareFull
	case s.IsNearFull():
		return v1alpha1.ShareNearlyFull
	}
	return v1alpha1.ShareHasSpace
}

// findWarnings returns those that the server cannot know.
func (p *pass) findWarnings(ctx context.Context, s share.Share, spec *v1alpha1.ShareNFS) (list []string) {
	if p.service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	isShares := func(a corev1.NodeAddress) bool { return a.Address == p.address() }
	if slices.ContainsFunc(p.cluster.Nodes, func(n corev1.Node) bool { return slices.ContainsFunc(n.Status.Addresses, isShares) }) {
		list = append(list, "the load balancer uses a node's address, as that of k3s does. The address changes when the server moves, so "+
			"clients then hang, and a second Share cannot get the port: install one that has its own addresses, such as MetalLB")
	}
	if err := p.checkNoPodsAllowed(ctx, s.NFS, spec, nil); err != nil {
		list = append(list, err.Error())
	}
	return list
}

// checkNoPodsAllowed returns an error if a network would let any tenant's pod mount a share, unless the spec confirms that. It skips the
// networks that are served already.
func (p *pass) checkNoPodsAllowed(ctx context.Context, access *share.NFSAccess, spec *v1alpha1.ShareNFS, served []netip.Prefix) error {
	if access == nil || spec != nil && spec.AllowPods {
		return nil
	}
	for _, network := range access.Allow {
		if network.IsSingleIP() || slices.Contains(served, network) {
			continue
		}
		addresses, err := p.podAddresses.get(ctx, p.API)
		if err != nil {
			return fmt.Errorf("it is unknown whether pods have addresses in spec.nfs.allow: %w", err)
		}
		if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return network.Contains(a) && access.Allows(a) }) {
			return newProblem(v1alpha1.ReasonInvalidSpec, "pods have addresses in %s, so any tenant's pod may mount the share: in "+
				"spec.nfs.allow, list only the clients' addresses or a smaller network, or set spec.nfs.allowPods", network)
		}
	}
	return nil
}

// podAddresses caches the addresses of the pods of all namespaces. A network plugin need not take them from the nodes' podCIDRs.
type podAddresses struct {
	mu   sync.Mutex
	list []netip.Addr
	err  error
	read time.Time
}

const podsInterval = 5 * time.Minute

func (p *podAddresses) get(ctx context.Context, api client.Reader) ([]netip.Addr, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if age := time.Since(p.read); age > podsInterval || p.err != nil && age > podsInterval/10 {
		p.list, p.err = listPodAddresses(ctx, api)
		p.read = time.Now()
	}
	return p.list, p.err
}

func listPodAddresses(ctx context.Context, api client.Reader) (list []netip.Addr, _ error) {
	for next := ""; ; {
		var page corev1.PodList
		if err := api.List(ctx, &page, client.Limit(200), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list the pods: %w", err)
		}
		for _, pod := range page.Items {
			for _, ip := range pod.Status.PodIPs {
				if address, err := netip.ParseAddr(ip.IP); err == nil && !pod.Spec.HostNetwork {
					list = append(list, address)
				}
			}
		}
		next = page.Continue
		if next == "" {
			return list, nil
		}
	}
}
