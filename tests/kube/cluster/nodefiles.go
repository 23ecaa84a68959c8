package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/kube/node"
)

// writeNodeFiles writes the configuration of containerd, CNI, kubelet and kube-proxy.
func (c *Cluster) writeNodeFiles(ctx context.Context, n host) error {
	dir := c.nodeDir(n.name)
	network := filepath.Join(dir, "cni", "10-bridge.conflist")
	if err := os.MkdirAll(filepath.Dir(network), 0o755); err != nil {
		return fmt.Errorf("create network configuration: %w", err)
	}
	containers := filepath.Join(dir, "containers.json")
	if err := c.writeContainerSpec(ctx, containers); err != nil {
		return err
	}
	files := map[string]string{
		filepath.Join(dir, "containerd.toml"): fmt.Sprintf(containerdFile, node.Socket, pauseImage, containers, filepath.Dir(network),
			net.JoinHostPort(c.inFamily(control.address), registryPort)),
		network: fmt.Sprintf(networkFile, n.pods, c.anywhere()),
		filepath.Join(dir, "kubelet.yaml"): fmt.Sprintf(kubeletFile, n.address, c.pki("ca.crt"), c.pki(n.name+".crt"), c.pki(n.name+".key"),
			node.Socket),
		filepath.Join(dir, "proxy.yaml"): fmt.Sprintf(proxyFile, c.pki("proxy.kubeconfig"), c.inFamily(pods)),
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	return nil
}

// writeContainerSpec writes the base spec for all containers: containerd's defaults, plus the node's boot ID in place of the host's.
// Holdfast uses the boot ID to detect that a node was powered off.
func (c *Cluster) writeContainerSpec(ctx context.Context, path string) error {
	defaults, err := c.Runner.Run(ctx, command.Cmd{Name: "ctr", Args: []string{"oci", "spec"}})
	if err != nil {
		return fmt.Errorf("ask for containerd's defaults: %w", err)
	}
	var spec map[string]any
	if err := json.Unmarshal(defaults.Stdout, &spec); err != nil {
		return fmt.Errorf("decode containerd's defaults: %w", err)
	}
	// Use a hook, because runc rejects a spec that mounts a file over the boot ID. runc runs the hook in the container's root directory,
	// while the node's root is still visible.
	spec["hooks"] = map[string]any{"createContainer": []any{map[string]any{
		"path": "/bin/mount", "args": []string{"mount", "--bind", node.BootID, "." + node.KernelBootID},
	}}}
	encoded, err := json.Marshal(spec)
	if err != nil {
		return fmt.Errorf("encode what containers have: %w", err)
	}
	if err := os.WriteFile(path, encoded, 0o644); err != nil {
		return fmt.Errorf("write what containers have: %w", err)
	}
	return nil
}

// restrict_oom_score_adj is set because a machine without CAP_SYS_RESOURCE cannot lower an OOM score.
const containerdFile = `version = 2
root = "/var/lib/containerd"
state = "/run/containerd"
[grpc]
  address = "%s"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "%s"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = "overlayfs"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      base_runtime_spec = "%s"
      [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
        SystemdCgroup = false
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "%s"
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors."` + PrivateRegistry + `"]
    endpoint = ["http://%s"]
`

const networkFile = `{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "cni0", "isGateway": true, "ipMasq": false, "hairpinMode": true,
   "ipam": {"type": "host-local", "ranges": [[{"subnet": "%s"}]], "routes": [{"dst": "%s"}], "dataDir": "/var/lib/cni"}}]}
`

// kubeletFile is kubelet's configuration, which works with both cgroup v1 and v2. Eviction is disabled because the tests share the disk
// with other work. syncFrequency determines, among other things, how soon kubelet notices that a mounted volume has grown.
const kubeletFile = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: "%[1]s"
healthzBindAddress: 127.0.0.1
authentication:
  anonymous: {enabled: false}
  webhook: {enabled: true}
  x509: {clientCAFile: %[2]s}
authorization: {mode: Webhook}
tlsCertFile: %[3]s
tlsPrivateKeyFile: %[4]s
containerRuntimeEndpoint: unix://%[5]s
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
resolvConf: ""
volumePluginDir: /var/lib/kubelet/volume-plugins
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 50Mi, nodefs.available: 1Mi, imagefs.available: 1Mi, nodefs.inodesFree: "1"}
serializeImagePulls: false
syncFrequency: 5s
`

// masqueradeAll is set because, without br_netfilter, the reply from a pod behind a Service would go straight to a client on the same
// bridge and bypass NAT. The conntrack limits are global to the host, not per namespace; zero leaves them unchanged.
const proxyFile = `apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clientConnection: {kubeconfig: %s}
clusterCIDR: %s
nftables: {masqueradeAll: true}
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
healthzBindAddress: 127.0.0.1:10256
metricsBindAddress: 127.0.0.1:10249
`
