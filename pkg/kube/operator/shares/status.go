package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

//holdfast:checks kubernetes

// problemError has a reason for the Ready condition.
type problemError struct{ reason, message string }

func (p problemError) Error() string { return p.message }

func newProblem(reason, format string, args ...any) error {
	return problemError{reason, fmt.Sprintf(format, args...)}
}

func reasonOf(err error) string {
	p, _ := errors.AsType[problemError](err)
	return cmp.Or(p.reason, v1alpha1.ReasonReconcileFailed)
}

// outcome is the result of a pass.
type outcome struct {
	failure  error // why the server was not configured
	flaw     error // why a part of the spec does not apply
	notes    []string
	warnings []string
	space    v1alpha1.ShareSpace

	service   *corev1.Service
	node      string
	endpoints map[share.Protocol]share.Status
	isSilent  bool // the pod has not responded
	isLoading bool // the server still uses earlier settings
}

func (o outcome) isStarting() bool {
	return o.isSilent || o.isLoading || o.statusOf(share.SMB).State == share.Starting || o.statusOf(share.NFS).State == share.Starting
}

func (o outcome) address() string {
	switch {
	case o.service == nil:
	case o.service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return o.service.Spec.ClusterIP
	case len(o.service.Status.LoadBalancer.Ingress) > 0:
		first := o.service.Status.LoadBalancer.Ingress[0]
		return cmp.Or(first.IP, first.Hostname)
	}
	return ""
}

func (o outcome) statusOf(p share.Protocol) share.Status {
	switch status, isKnown := o.endpoints[p]; {
	case isKnown:
		return status
	case reasonOf(o.failure) == v1alpha1.ReasonDaemonsStarting:
		return share.Status{State: share.Starting}
	case o.failure != nil && o.service != nil:
		return share.Status{State: share.Unknown}
	}
	return share.Status{State: share.Unavailable}
}

// whyNotReady returns nil if clients can use the share as its spec describes.
func (o outcome) whyNotReady() error {
	if err := cmp.Or(o.flaw, o.failure); err != nil {
		return err
	}
	for _, p := range slices.Sorted(maps.Keys(o.endpoints)) {
		switch status := o.endpoints[p]; {
		case status.State == share.Starting:
			return newProblem(v1alpha1.ReasonDaemonsStarting, "%s: %s", p, status.Reason)
		case !status.Responds():
			return newProblem(v1alpha1.ReasonServerUnavailable, "%s: %s", p, status.Reason)
		}
	}
	switch {
	case o.isLoading:
		return newProblem(v1alpha1.ReasonApplying, "the server is loading the new settings")
	case o.address() == "":
		return newProblem(v1alpha1.ReasonNoAddress, "no load balancer has given the Service %s an address: install one, such as MetalLB, "+
			"or set spec.service.type to ClusterIP", client.ObjectKeyFromObject(o.service))
	}
	return nil
}

// The limits of a status.
const maxClients, maxMessage = 50, 1500

func (o outcome) endpoint(p share.Protocol, name string) *v1alpha1.ShareEndpoint {
	status, host := o.statusOf(p), o.address()
	e := &v1alpha1.ShareEndpoint{State: string(status.State), Reason: status.Reason, Limits: status.Limits}
	if status.Clients != nil {
		e.ClientCount, e.Clients = new(len(status.Clients)), status.Clients[:min(len(status.Clients), maxClients)]
	}
	switch {
	case host == "":
	case p == share.SMB:
		e.Path = "//" + host + "/" + name
	default:
		e.Path = net.JoinHostPort(host, "/"+name)
	}
	return e
}

func (c *Controller) writeStatus(ctx context.Context, before *v1alpha1.Share, o outcome) error {
	s := before.DeepCopy()
	if o.space == v1alpha1.ShareFull || o.space == v1alpha1.ShareNearlyFull {
		o.warnings = append(o.warnings, "the claim is full or nearly full: delete files, or request more storage in the claim")
	}
	s.Status = v1alpha1.ShareStatus{Conditions: s.Status.Conditions, Address: o.address(), Node: o.node, Space: o.space, Warnings: o.warnings}
	if o.service != nil {
		s.Status.Server = o.service.Name
	}
	if s.Spec.SMB != nil {
		s.Status.SMB = o.endpoint(share.SMB, s.Name)
	}
	if s.Spec.NFS != nil {
		s.Status.NFS = o.endpoint(share.NFS, s.Name)
	}
	ready := metav1.Condition{
		Type: v1alpha1.Ready, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonWorks, ObservedGeneration: s.Generation,
	}
	if o.flaw != nil && o.failure != nil {
		o.notes = append(o.notes, o.failure.Error())
	}
	if err := o.whyNotReady(); err != nil {
		ready.Status, ready.Reason, o.notes = metav1.ConditionFalse, reasonOf(err), slices.Insert(o.notes, 0, err.Error())
	}
	ready.Message = fmt.Sprintf("%.*s", maxMessage, strings.Join(append(o.notes, o.warnings...), "; "))
	meta.SetStatusCondition(&s.Status.Conditions, ready)
	s.Status.ObservedGeneration = conditions.Set(&s.Status.Conditions, before.Status.Conditions, nil)
	if equality.Semantic.DeepEqual(before, s) {
		return nil
	}
	if err := c.API.Status().Patch(ctx, s, client.MergeFrom(before)); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("write the status of the Share %s: %w", s.Name, err))
	}
	c.Emit(ctx, before, s)
	return nil
}

// Checks returns the health checks for Shares that are full, or that clients cannot reach. They contain only names, because tenants
// influence the messages. A nil Controller has none.
func (c *Controller) Checks(ctx context.Context) ([]health.Check, error) {
	if c == nil || c.isOff.Load() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	list, err := c.list(ctx, metav1.NamespaceAll)
	if err != nil && !conditions.IsNotInstalled(err) { // a standby operator never sets isOff
		return nil, err
	}
	isDown := func(e *v1alpha1.ShareEndpoint) bool {
		return e != nil && (e.Path == "" || !share.Status{State: share.State(e.State)}.Responds())
	}
	names := map[codes.Code][]string{}
	for _, s := range list {
		name := s.Namespace + "/" + s.Name
		if isDown(s.Status.SMB) || isDown(s.Status.NFS) {
			names[codes.ShareDown] = append(names[codes.ShareDown], name)
		}
		switch s.Status.Space {
		case v1alpha1.ShareFull:
			names[codes.VolumeFull] = append(names[codes.VolumeFull], name)
		case v1alpha1.ShareNearlyFull:
			names[codes.VolumeNearFull] = append(names[codes.VolumeNearFull], name)
		}
	}
	states := map[codes.Code]string{codes.ShareDown: "not available", codes.VolumeFull: "full", codes.VolumeNearFull: "nearly full"}
	var checks []health.Check
	for _, code := range slices.Sorted(maps.Keys(names)) {
		checks = append(checks, health.Check{
			Code: string(code), Severity: health.Warn, Message: "a Share is " + states[code] + ": " + plural.List(names[code], 5),
			Action: "to see the cause, run `kubectl get shares.holdfast.io --all-namespaces`", Subjects: names[code],
		})
	}
	return checks, nil
}
