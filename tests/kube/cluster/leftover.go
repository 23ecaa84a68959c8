package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// clearNamespaces removes unused network namespaces that have the cluster's names. A killed run or a host crash leaves them in /run/netns.
// If a process is using one of them, another cluster is running, and clearNamespaces returns an error.
func (c *Cluster) clearNamespaces(ctx context.Context) error {
	var left []string
	for _, n := range append([]host{control}, allNodes...) {
		if _, err := os.Lstat("/run/netns/" + n.namespace); err != nil {
			continue
		}
		pid, err := processAt(n.address)
		if err != nil {
			return fmt.Errorf("look who lives in network namespace %s: %w", n.namespace, err)
		}
		if pid != "" {
			return fmt.Errorf("process %s lives in network namespace %s: another test cluster runs on this machine (HOLDFAST_KUBE_DIR names its "+
				"directory for `hfkube down`)", pid, n.namespace)
		}
		left = append(left, n.namespace)
	}
	for _, namespace := range left { // check all first: a running cluster may have an empty namespace
		c.Log.Info("a network namespace that nobody lives in is removed", "name", namespace)
		if _, err := c.Runner.Run(ctx, command.Cmd{Name: "ip", Args: []string{"netns", "delete", namespace}}); err != nil {
			return fmt.Errorf("remove a network namespace that was left: %w", err)
		}
	}
	return nil
}

// processAt returns the PID of a process whose network namespace has the given IPv4 address, or "". A lookup by namespace name would not
// work, because the name may be mounted only in another mount namespace.
func processAt(address string) (string, error) {
	// fib_trie lists a network's addresses as leaves, followed by "/32 host LOCAL" on the next line.
	local := regexp.MustCompile(`-- ` + regexp.QuoteMeta(address) + `\n\s+/32 host LOCAL`)
	links, err := filepath.Glob("/proc/[0-9]*/ns/net")
	if err != nil {
		return "", err
	}
	seen := map[string]bool{}
	for _, link := range links {
		network, err := os.Readlink(link)
		if err != nil || seen[network] {
			continue // the process just exited, or the network was already checked
		}
		seen[network] = true
		pid := strings.Split(link, "/")[2]
		routes, err := os.ReadFile("/proc/" + pid + "/net/fib_trie")
		if err != nil {
			seen[network] = false // the process exited; try another one in this network
			continue
		}
		if local.Match(routes) {
			return pid, nil
		}
	}
	return "", nil
}
