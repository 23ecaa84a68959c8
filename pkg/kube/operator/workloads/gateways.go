package workloads

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Gateways has the objects of an object store's gateways.
type Gateways struct {
	Secret     *corev1.Secret
	Service    *corev1.Service
	Deployment *appsv1.Deployment
}

// StoreTool returns the radosgw-admin tool for a store. It is configured without files, because the operator cannot write any.
func StoreTool(runner command.Runner, monitors []string, store string, as config.Entity) s3.Tool {
	args := []string{"--conf", "/dev/null", "--keyring", "/dev/null", "--mon-host", strings.Join(monitors, ","), "--name", as.Name}
	return s3.Tool{Runner: runner, Args: append(args, s3.Zone(store)...), Key: as.Key}
}
