package main

import (
	"context"
	"log/slog"
	"os"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator"
)

// operate runs the operator as it would run in a pod, except that it connects to the monitors at different addresses.
func operate(ctx context.Context, dir, kubeconfig string) error {
	api, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	version, err := config.Installed(ctx, command.System{})
	if err != nil {
		return err
	}
	to, _, err := entry(dir)
	if err != nil {
		return err
	}
	dialer := native.NewDialer()
	defer dialer.Close()
	return operator.Run(ctx, operator.Config{
		API: api, Namespace: namespace, Image: deploy.Image, Kubelet: deploy.Kubelet, Ceph: version, Dialer: elsewhere{dialer, to}, Alone: true,
		Runner: command.System{}, Log: slog.New(slog.NewJSONHandler(os.Stderr, nil)),
	})
}

// elsewhere is a dialer for a cluster whose monitors use other ports than they would in pods.
type elsewhere struct {
	ceph.Dialer
	to ceph.Endpoint
}

func (e elsewhere) Dial(ctx context.Context, _ ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	return e.Dialer.Dial(ctx, e.to, as)
}
