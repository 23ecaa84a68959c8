package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// uiStartTimeout is how long the command waits for the page's pod.
const uiStartTimeout = 2 * time.Minute

// kubernetesUI is the web page of a CephCluster.
type kubernetesUI struct {
	client  kubectl.Client
	cluster string
	enabled bool
}

func findKubernetesUI(ctx context.Context, client kubectl.Client) (kubernetesUI, error) {
	cluster, err := readCephCluster(ctx, client)
	return kubernetesUI{client, cluster.Metadata.Name, cluster.Spec.Dashboard.Enabled}, err
}

// switchCommand returns the command that enables or disables the page.
func (k kubernetesUI) switchCommand(enable bool) string {
	return shell.Join("kubectl", "-n", k.client.Namespace, "patch", "cephclusters.holdfast.io", k.cluster, "--type=merge", "-p",
		fmt.Sprintf(`{"spec":{"dashboard":{"enabled":%t}}}`, enable))
}

func (k kubernetesUI) checkEnabled() error {
	if k.enabled {
		return nil
	}
	return fault.New(fault.Precondition, "the web page of CephCluster %s is disabled. To enable it, run:\n  %s",
		k.cluster, k.switchCommand(true))
}

// uiDeployment is the part of the page's Deployment that the command reads.
type uiDeployment struct {
	Metadata struct {
		Generation  int64             `json:"generation"`
		Annotations map[string]string `json:"annotations"`
	} `json:"metadata"`
	Status struct {
		Observed int64 `json:"observedGeneration"`
		Replicas int   `json:"replicas"`
		Updated  int   `json:"updatedReplicas"`
		Ready    int   `json:"readyReplicas"`
	} `json:"status"`
}

// awaitReady waits until the page's only pod is up to date and ready. A pod refuses links that were signed before it started.
func (k kubernetesUI) awaitReady(cmd *cobra.Command) (d uiDeployment, err error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), uiStartTimeout)
	defer cancel()
	told := false
	err = wait.Until(ctx, time.Second, func() (bool, error) {
		d = uiDeployment{}
		err := k.client.Get(ctx, &d, "deployment", model.DeploymentName(k.cluster))
		s := d.Status
		ready := s.Observed >= d.Metadata.Generation && s.Ready > 0 && s.Ready == s.Updated && s.Replicas == s.Updated
		if err == nil && !ready && !told {
			told = true
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting for the web page's pod")
		}
		return ready, err
	})
	if err != nil && ctx.Err() != nil && cmd.Context().Err() == nil {
		err = fault.New(fault.Unavailable, "the web page's pod is not ready after %s: `%s` shows why",
			uiStartTimeout, console.PluginCommand(k.client, "status"))
	}
	return d, err
}

func (k kubernetesUI) sessionKey(ctx context.Context) ([]byte, error) {
	var secret struct {
		Data map[string][]byte `json:"data"`
	}
	name := model.SessionSecretName(k.cluster)
	if err := k.client.Get(ctx, &secret, "secret", name); err != nil {
		return nil, fmt.Errorf("a login needs permission to get the Secret %s: %w", name, err)
	}
	if len(secret.Data[model.KeyFile]) == 0 {
		return nil, fault.New(fault.Unavailable, "the Secret %s has no session key: retry in a minute, when the operator has created one", name)
	}
	return secret.Data[model.KeyFile], nil
}

// forwardAddress returns the address of --listen. Port 0 means any free port.
func forwardAddress(cmd *cobra.Command) (netip.AddrPort, error) {
	for _, flag := range [][2]string{{"url", "url"}, {"trust-proxy", "trustedProxies"}} {
		if cmd.Flags().Changed(flag[0]) {
			return netip.AddrPort{}, fault.New(fault.Invalid,
				"--%s does not apply on Kubernetes: set spec.ui.%s in the CephCluster", flag[0], flag[1])
		}
	}
	text, _ := cmd.Flags().GetString("listen")
	address, err := netip.ParseAddrPort(cmp.Or(text, "127.0.0.1:0"))
	if err != nil || !address.Addr().IsLoopback() {
		return address, fault.New(fault.Invalid,
			"--listen %s: want a loopback address such as 127.0.0.1:8470; for other machines, create an Ingress and set spec.ui.url", text)
	}
	return address, nil
}

func runKubernetesUI(cmd *cobra.Command, client kubectl.Client, _ []string) error {
	user, err := uiUser(cmd)
	if err != nil {
		return err
	}
	local, err := forwardAddress(cmd)
	if err != nil {
		return err
	}
	k, err := findKubernetesUI(cmd.Context(), client)
	if err = cmp.Or(err, k.checkEnabled()); err != nil {
		return err
	}
	d, err := k.awaitReady(cmd)
	if err != nil {
		return err
	}
	key, err := k.sessionKey(cmd.Context())
	if err != nil {
		return err
	}
	if url := d.Metadata.Annotations[model.AnnotationURL]; url != "" && !cmd.Flags().Changed("listen") {
		return printLogin(cmd, model.Address{URL: url}, key, user)
	}
	return k.forward(cmd, local, func(listening netip.AddrPort) error {
		address := model.Address{
			URL: "https://" + listening.String() + "/", Fingerprint: d.Metadata.Annotations[model.AnnotationFingerprint],
		}
		if err := printLogin(cmd, address, key, user); err != nil {
			return err
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "\nThe page is reachable at this address until you interrupt this command.")
		return nil
	})
}

// forward forwards a port until the user interrupts it, and calls the callback named first when the port is open. kubectl exits when the
// pod is replaced, or when a browser resets a connection, so it is started again on the same port.
func (k kubernetesUI) forward(cmd *cobra.Command, local netip.AddrPort, first func(netip.AddrPort) error) error {
	const maxFailures = 5 // consecutive failures to open the port
	announced, failures := false, 0
	err := wait.Until(cmd.Context(), time.Second, func() (bool, error) {
		if announced {
			if _, err := k.awaitReady(cmd); err != nil {
				return false, err
			}
		}
		failures++
		err := k.client.Forward(cmd.Context(), "deployment/"+model.DeploymentName(k.cluster), local, model.PodPort,
			func(listening netip.AddrPort) (err error) {
				local, failures = listening, 0
				if !announced {
					err = first(listening)
					announced = err == nil
				}
				return err
			})
		if !announced || failures >= maxFailures {
			return false, err
		}
		return false, nil
	})
	if announced && cmd.Context().Err() != nil {
		return nil
	}
	return err
}

func stopKubernetesUI(cmd *cobra.Command, client kubectl.Client, _ []string) error {
	k, err := findKubernetesUI(cmd.Context(), client)
	if err != nil {
		return err
	}
	if !k.enabled {
		fmt.Fprintln(cmd.ErrOrStderr(), "the web page is already disabled")
		return nil
	}
	return fault.New(fault.Unsupported, "the CephCluster's spec.dashboard.enabled controls the web page. To stop it, run:\n  %s",
		k.switchCommand(false))
}

// logoutKubernetesUI logs out the web page's users, and works without the operator. It restarts the pod, because kubelet would
// take a minute or more to give it the new key.
func logoutKubernetesUI(cmd *cobra.Command, client kubectl.Client, _ []string) error {
	k, err := findKubernetesUI(cmd.Context(), client)
	if err = cmp.Or(err, k.checkEnabled()); err != nil {
		return err
	}
	patch, err := json.Marshal(map[string]map[string][]byte{"data": {model.KeyFile: model.NewSessionKey()}})
	if err != nil {
		return fmt.Errorf("encode the new session key: %w", err)
	}
	rotate := client.Command("patch", "secret", model.SessionSecretName(k.cluster), "--type=merge", "--patch-file=/dev/stdin")
	rotate.Stdin = bytes.NewReader(patch)
	if _, err := client.Runner.Run(cmd.Context(), rotate); err != nil {
		return fmt.Errorf("replace the session key: %w", err)
	}
	restart := client.Command("rollout", "restart", "deployment/"+model.DeploymentName(k.cluster))
	if _, err := client.Runner.Run(cmd.Context(), restart); err != nil {
		return fmt.Errorf("the session key was replaced, but restarting the web page failed, "+
			"so old logins work for about two more minutes: %w", err)
	}
	if _, err := k.awaitReady(cmd); err != nil {
		return fmt.Errorf("the session key is replaced, but the web page has not restarted: %w", err)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "all users are logged out")
	return nil
}
