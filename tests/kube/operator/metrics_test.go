package operator

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// testMetrics scrapes the coordinators, agents and CSI services as Prometheus does through the PodMonitors. It authenticates with
// Prometheus' certificate.
func testMetrics(t *testing.T, b bed) {
	var secret corev1.Secret
	must(t, json.Unmarshal([]byte(b.kubectl(t, "get", "secret", "ceph-viewer-prometheus", "--output=json")), &secret))
	viewer, err := pki.Hold(secret.Data["ca.crt"], pki.Pair{Cert: secret.Data["tls.crt"], Key: secret.Data["tls.key"]})
	must(t, err)
	for _, c := range []struct {
		selector, port string
		role           pki.Role
		tells          string
		once           bool // exactly one of the pods reports it
	}{
		{"holdfast.io/cluster=ceph,holdfast.io/kind=mon", "9285", pki.Coordinator, "holdfast_cluster_health{", true},
		{"holdfast.io/cluster=ceph,holdfast.io/kind=agent", "9284", pki.Agent, "holdfast_agent_info{", false},
		{"app.kubernetes.io/name in (holdfast-csi-rbd, holdfast-csi-cephfs, holdfast-csi-node)", "9287", pki.CSI,
			"holdfast_csi_cluster_map_stale 0", false},
	} {
		pods := strings.Fields(b.kubectl(t, "get", "pods", "--selector="+c.selector, "--output", "jsonpath={.items[*].status.podIP}"))
		client := b.HTTPClient()
		client.Transport.(*http.Transport).TLSClientConfig = viewer.Client(pki.HTTP, c.role, "")
		eventually(t, "the metrics of each "+string(c.role), func() (bool, string) {
			found := 0
			for _, ip := range pods {
				text, err := get(client, "https://"+net.JoinHostPort(ip, c.port)+"/metrics")
				if err != nil {
					return false, err.Error()
				}
				if strings.Contains(text, c.tells) {
					found++
				}
			}
			return found > 0 && (found == 1 || !c.once) && (found == len(pods) || c.once), strings.Join(pods, " ")
		})
	}
}

func get(client *http.Client, url string) (string, error) {
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
