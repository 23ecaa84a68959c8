package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// This file reads the labels of the Kubernetes Node on which a node service runs. It sends a single GET request with the pod's
// service account. It needs no client library and no watch, because a node's topology is fixed for as long as the plugin is registered.

// LabelAPI is the address and the credentials of the API server.
type LabelAPI struct {
	Host string // host:port
	Dir  string // holds token and ca.crt
}

// LabelsInCluster returns the API server from a pod's environment.
func LabelsInCluster() (LabelAPI, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return LabelAPI{}, fault.New(fault.Precondition,
			"not running in a pod (KUBERNETES_SERVICE_HOST is not set): specify the topology with --topology key=value")
	}
	return LabelAPI{Host: net.JoinHostPort(host, port), Dir: "/var/run/secrets/kubernetes.io/serviceaccount"}, nil
}

// limit is the timeout of the request, and readLimit is the maximum size of the response.
const (
	requestTimeout = 10 * time.Second
	readLimit      = 4 << 20
)

// Read returns the node's labels with the given keys. The error is fault.Precondition if a label is missing, because all nodes must report
// the same keys. It is fault.Denied without permission to get nodes.
func (a LabelAPI) Read(ctx context.Context, node string, keys []string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	token, err := os.ReadFile(filepath.Join(a.Dir, "token"))
	if err != nil {
		return nil, fmt.Errorf("read the service account's token (automountServiceAccountToken must be true): %w", err)
	}
	authority, err := os.ReadFile(filepath.Join(a.Dir, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("read the API server's certificate authority: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fault.New(fault.Invalid, "%s contains no certificate", filepath.Join(a.Dir, "ca.crt"))
	}
	address := url.URL{Scheme: "https", Host: a.Host, Path: "/api/v1/nodes/" + node}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, fmt.Errorf("read node %s: %w", node, err)
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	client := &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true},
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, fault.As(fault.Unavailable, fmt.Errorf("read node %s: %w", node, err))
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, fault.New(fault.Denied,
			"read node %s: the service account is not allowed to get nodes (see docs/guides/kubernetes.md, Topology): %s", node, response.Status)
	case http.StatusNotFound:
		return nil, fault.New(fault.NotFound, "node %s does not exist in Kubernetes: --node-id must be the name of the Kubernetes Node", node)
	default:
		return nil, fault.New(fault.Unavailable, "read node %s: the API server returned %s", node, response.Status)
	}
	return pick(io.LimitReader(response.Body, readLimit), node, keys)
}

func pick(body io.Reader, node string, keys []string) (map[string]string, error) {
	var object struct {
		Metadata struct {
			Labels map[string]string `json:"labels"`
		} `json:"metadata"`
	}
	if err := json.NewDecoder(body).Decode(&object); err != nil {
		return nil, fmt.Errorf("read node %s: %w", node, err)
	}
	labels := map[string]string{}
	for _, key := range keys {
		value, ok := object.Metadata.Labels[key]
		if !ok || value == "" {
			return nil, fault.New(fault.Precondition,
				"node %s has no label %q: add it with `kubectl label node %s %s=...`, or remove it from --topology-labels",
				node, key, shell.Quote(node), shell.Quote(key))
		}
		labels[key] = value
	}
	return labels, nil
}
