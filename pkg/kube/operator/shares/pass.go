package shares

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// pass is one reconcile of a claim.
type pass struct {
	*Controller
	outcome
	claim   client.ObjectKey
	server  share.Server
	cluster Cluster
}

// serverOf uses enough digits that a tenant cannot find a name with the server of another claim.
func serverOf(claim client.ObjectKey) share.Server {
	return share.Server(fmt.Sprintf("%.10x", sha256.Sum256([]byte(claim.String()))))
}

func (p *pass) store() sharestore.Store {
	return sharestore.Store{Connect: p.cluster.Connect, Server: p.server}
}

func (p *pass) identity() pki.Identity {
	return pki.Identity{Role: pki.Share, Name: string(p.server)}
}

// isExposed reports whether the share already has a Service for clients outside the cluster.
func (p *pass) isExposed() bool {
	return p.service != nil && p.service.Spec.Type != corev1.ServiceTypeClusterIP
}

// serve returns why the server could not be configured. It continues after all problems that allow it, because they must prevent neither a
// failover nor the revocation of a password.
func (p *pass) serve(ctx context.Context, s *v1alpha1.Share) (err error) {
	if err := p.readService(ctx); err != nil {
		return err
	}
	claim, source, err := p.readClaim(ctx)
	if reasonOf(err) == v1alpha1.ReasonClaimUnusable && p.service != nil { // its finalizer was removed by force
		return cmp.Or(p.remove(ctx), err)
	} else if err != nil {
		return err
	}
	if p.cluster, err = p.FindCluster(ctx); err != nil {
		return newProblem(v1alpha1.ReasonClusterNotReady, "%v", err)
	}
	now, err := p.store().Read(ctx)
	if err != nil {
		return newProblem(v1alpha1.ReasonCephUnavailable, "%v", err)
	}
	wanted, err := p.chooseShare(ctx, s, source, now.Config)
	if err != nil {
		return err
	}
	service := s.Spec.Service
	if p.flaw != nil && !p.isExposed() && service.Type != corev1.ServiceTypeClusterIP {
		// The stored networks were not checked for a load balancer.
		service.Type, p.flaw = corev1.ServiceTypeClusterIP, fmt.Errorf("%w, and the Service stays a ClusterIP", p.flaw)
	}
	if err := p.ensureService(ctx, wanted, service); err != nil {
		return err
	}
	if err := p.patchFinalizer(ctx, claim, controllerutil.AddFinalizer); err != nil {
		return err
	}
	p.flaw = cmp.Or(p.flaw, p.ensureDeployment(ctx, s.Spec.Resources, now.Avoid))
	pod, err := p.choosePod(ctx, now.Holder)
	if err != nil {
		return err
	}
	p.node = pod.Spec.NodeName
	if hasChanged, err := configure(&now.Config, wanted); err != nil {
		return err
	} else if hasChanged || now.Holder != string(pod.UID) {
		now.Holder = string(pod.UID)
		if now, err = p.store().Swap(ctx, now); err != nil {
			return err
		}
	}
	hashes, err := p.readPasswords(ctx, s.Spec.SMB, now.Users)
	if err != nil {
		return err
	}
	err = p.call(ctx, pod, now, hashes)
	p.warnings = append(p.warnings, p.findWarnings(ctx, wanted, s.Spec.NFS)...)
	return cmp.Or(p.moveIfIsolated(ctx, source, now), err)
}

// chooseShare returns the share of the spec, or the stored one if the spec is invalid.
func (p *pass) chooseShare(
	ctx context.Context, s *v1alpha1.Share, source *corev1.CSIPersistentVolumeSource, now share.Config,
) (share.Share, error) {
	wanted, err := parseSpec(s)
	stored := now.Share(s.Name)
	if err == nil && wanted.NFS != nil && s.Spec.Service.Type != corev1.ServiceTypeClusterIP {
		wanted.NFS.Except = networksOfNodes(p.cluster.Nodes, wanted.NFS.Allow)
		var served []netip.Prefix
		if stored != nil && stored.NFS != nil && p.isExposed() {
			served = stored.NFS.Allow
		}
		err = p.checkNoPodsAllowed(ctx, wanted.NFS, s.Spec.NFS, served)
	}
	switch {
	case len(now.Shares) == 0:
		if err == nil {
			wanted.Volume, err = p.locate(ctx, source)
		}
		return wanted, err
	case stored == nil || stored.Volume.ID != source.VolumeHandle: // another Share or claim had the server
		return wanted, cmp.Or(p.stopServer(ctx), errStopping)
	case err != nil:
		p.flaw = fmt.Errorf("%w; the earlier users and networks still apply", err)
		return *stored, nil
	default:
		wanted.ID, wanted.Volume, wanted.Default, wanted.HasRawNames = stored.ID, stored.Volume, stored.Default, stored.HasRawNames
		return wanted, nil
	}
}

// call configures the holder's server. That starts no program until the Ceph clients of its predecessors are fenced.
func (p *pass) call(ctx context.Context, pod *corev1.Pod, now sharestore.State, hashes map[int]string) error {
	session := p.session(p.claim)
	spec, err := session.Spec(ctx, p.store(), now)
	if err != nil {
		return err
	}
	spec.FSID, spec.Monitors, spec.Hashes = p.cluster.Objects.FSID, p.cluster.Monitors, hashes
	address := net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(pods.ShareControlPort))
	server := &http.Client{Transport: p.cluster.Transport(address, p.identity())}
	defer server.CloseIdleConnections()
	report, err := shareserver.Apply.Call(ctx, server, spec)
	if err != nil {
		p.isSilent = true
		if session.silence.Extend() { // the next pass creates another pod, and then fences this one
			p.forget(p.claim)
			err = errors.Join(err, p.deleteOwn(context.WithoutCancel(ctx), &appsv1.Deployment{}))
		}
		return newProblem(v1alpha1.ReasonServerUnavailable, "the server's pod on %s may still use earlier settings: %v", p.node, err)
	}
	session.silence = shareserver.Streak{}
	if err := session.Record(ctx, p.store(), now, &report); err != nil {
		return err
	}
	connected, _ := shareserver.ListClients.Call(ctx, server, jsonrpc.None{}) // they are shown as unknown
	p.endpoints, p.notes, p.isLoading = map[share.Protocol]share.Status{}, append(p.notes, report.Notes...), report.Revision != now.Revision
	for _, protocol := range now.Protocols() {
		status := report.StatusOf(now.Shares[0].ID, protocol, connected)
		p.endpoints[protocol], p.warnings = status, append(p.warnings, status.Warnings...)
		if status.IsUnprepared {
			p.warnings = append(p.warnings, unpreparedWarning)
		}
	}
	if space, isKnown := report.Space[now.Shares[0].ID]; isKnown {
		p.space = spaceOf(space)
	}
	return nil
}

var errStopping = newProblem(v1alpha1.ReasonDaemonsStarting, "an earlier server of the claim is stopping")

// stopServer returns nil once no server can write to the claim.
func (p *pass) stopServer(ctx context.Context) (err error) {
	if err := p.deleteOwn(ctx, &appsv1.Deployment{}); err != nil {
		return err
	}
	list, err := p.listPods(ctx)
	if err != nil {
		return err
	}
	// The timestamp is the end of the grace period. A pod on a dead node stays longer, and is only fenced.
	if slices.ContainsFunc(list, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp.IsZero() || pod.DeletionTimestamp.After(time.Now())
	}) {
		return errStopping
	}
	p.forget(p.claim)
	if p.cluster, err = p.FindCluster(ctx); errors.Is(err, ErrNoCluster) && len(list) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	return p.store().Retire(ctx)
}

// remove releases a claim that has no Share.
func (p *pass) remove(ctx context.Context) error {
	if err := p.stopServer(ctx); err != nil {
		return err
	}
	var claim corev1.PersistentVolumeClaim
	err := p.API.Get(ctx, p.claim, &claim)
	if err == nil {
		err = p.patchFinalizer(ctx, &claim, controllerutil.RemoveFinalizer)
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("release the claim: %w", err)
	}
	return p.deleteOwn(ctx, &corev1.Service{})
}

// explainDelay tells the owner of a claim why it is not released, because no Share is left that could show it.
func (p *pass) explainDelay(ctx context.Context, cause error) {
	p.mu.Lock()
	if p.warned == nil {
		p.warned = map[client.ObjectKey]time.Time{}
	}
	isDue := cause != nil && !errors.Is(cause, errStopping) && time.Since(p.warned[p.claim]) > 10*time.Minute
	if isDue {
		p.warned[p.claim] = time.Now()
	} else if cause == nil {
		delete(p.warned, p.claim)
	}
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	var claim corev1.PersistentVolumeClaim
	if isDue && p.API.Get(ctx, p.claim, &claim) == nil && controllerutil.ContainsFinalizer(&claim, claimFinalizer) {
		p.Warn(ctx, &claim, "ShareNotReleased", "the claim cannot be deleted until the server of its former Share is fenced, which needs "+
			"a working Ceph cluster; the operator keeps trying: "+cause.Error())
	}
}
