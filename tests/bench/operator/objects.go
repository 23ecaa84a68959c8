package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/tests/kube/apiserver"
)

// api is an API server and a client of it.
type api struct {
	*apiserver.Server
	client.Client
}

const (
	namespace = "holdfast-system"
	nodeName  = "bench"
)

// describe creates the objects that the operator would have created for the Ceph cluster.
func (a *api) describe(ctx context.Context, ceph *cephCluster) error {
	if _, err := a.Kubectl(ctx, "", "apply", "--server-side", "--filename", filepath.Join("deploy", "common.yaml")); err != nil {
		return err
	}
	if _, err := a.Kubectl(ctx, "", "wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all"); err != nil {
		return err
	}
	config, err := clientcmd.BuildConfigFromFlags("", a.Kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return err
	}
	if a.Client, err = client.New(config, client.Options{Scheme: scheme}); err != nil {
		return err
	}
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: nodeName}}
	if err := a.Create(ctx, node); err != nil {
		return err
	}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	if err := a.Status().Update(ctx, node); err != nil {
		return err
	}
	keyring, err := ceph.keyring()
	if err != nil {
		return err
	}
	where, err := pods.Cluster{Namespace: namespace, Name: "ceph"}.Map(daemon.Cluster{
		FSID: ceph.fsid, HostDir: "/var/lib/holdfast", HostNetwork: true, Monitors: []daemon.Monitor{
			{ID: ceph.monitor, Address: monitorAddress, Node: nodeName},
		},
	})
	if err != nil {
		return err
	}
	cluster := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "ceph"}}
	cluster.Spec.Mon.Count, cluster.Spec.Mgr.Count, cluster.Spec.Network.Provider = 1, 1, v1alpha1.HostNetwork
	for _, object := range []client.Object{where, cluster, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: pods.IdentityName("ceph")},
		Data: map[string][]byte{
			"fsid": []byte(ceph.fsid), "keyring": keyring, kms.Passphrase: []byte("bench"), "ca.crt": ceph.ca.Cert, "ca.key": ceph.ca.Key,
		},
	}} {
		if err := a.Create(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

// object returns the i'th object. Each group of ten objects consists of one pool, four subvolume groups and five users. File systems are
// left out, because they would need running metadata servers.
func object(i int) client.Object {
	at := metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprintf("bench-%d", i)}
	switch {
	case i%10 == 9:
		pool := &v1alpha1.CephBlockPool{ObjectMeta: at}
		pool.Spec.Policy = &v1alpha1.PolicySpec{Bytes: "100MB"}
		return pool
	case i%2 == 1:
		return &v1alpha1.CephFilesystemSubVolumeGroup{ObjectMeta: at, Spec: v1alpha1.SubVolumeGroupSpec{FilesystemName: "cephfs"}}
	default:
		return &v1alpha1.CephClient{ObjectMeta: at, Spec: v1alpha1.CephClientSpec{Caps: map[string]string{"mon": "allow r"}}}
	}
}

// create creates objects until there are n.
func (a *api) create(ctx context.Context, n int) error {
	for i := range n {
		if err := a.Create(ctx, object(i)); err != nil && client.IgnoreAlreadyExists(err) != nil {
			return err
		}
	}
	return nil
}

// each calls do for every existing object.
func (a *api) each(ctx context.Context, do func(client.Object) error) error {
	for _, list := range []client.ObjectList{
		&v1alpha1.CephBlockPoolList{}, &v1alpha1.CephFilesystemSubVolumeGroupList{}, &v1alpha1.CephClientList{},
	} {
		if err := a.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return err
		}
		if err := meta.EachListItem(list, func(item runtime.Object) error { return do(item.(client.Object)) }); err != nil {
			return err
		}
	}
	return nil
}

// change modifies a quota or cap of each object.
func (a *api) change(ctx context.Context) error {
	return a.each(ctx, func(object client.Object) error {
		switch o := object.(type) {
		case *v1alpha1.CephBlockPool:
			o.Spec.Quotas = &v1alpha1.QuotaSpec{MaxObjects: 1000}
		case *v1alpha1.CephFilesystemSubVolumeGroup:
			o.Spec.Quota = "1Gi"
		case *v1alpha1.CephClient:
			o.Spec.Caps["osd"] = "allow r"
		}
		return a.Update(ctx, object)
	})
}

// settled waits until every object is reconciled and Ready.
func (a *api) settled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	var waits []string
	err := wait.Until(ctx, time.Second, func() (bool, error) {
		waits = nil
		err := a.each(ctx, func(object client.Object) error {
			ready := meta.FindStatusCondition(*object.(interface{ Conditions() *[]metav1.Condition }).Conditions(), v1alpha1.Ready)
			switch {
			case ready == nil || ready.ObservedGeneration != object.GetGeneration():
				waits = append(waits, object.GetName()+": nobody has looked")
			case ready.Status != metav1.ConditionTrue:
				waits = append(waits, object.GetName()+": "+ready.Message)
			}
			return nil
		})
		return len(waits) == 0, err
	})
	if err != nil {
		return fmt.Errorf("%d objects are not Ready, such as %s: %w", len(waits), strings.Join(waits[:min(3, len(waits))], "; "), err)
	}
	return nil
}
