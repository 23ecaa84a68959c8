package kubectl

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Secret is the part of a Secret that another Kubernetes cluster can apply. It has no owner, whose absence would delete it.
type Secret struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name        string            `json:"name"`
		Namespace   string            `json:"namespace"`
		Labels      map[string]string `json:"labels,omitempty"`
		Annotations map[string]string `json:"annotations,omitempty"`
		Finalizers  []string          `json:"finalizers,omitempty"`
	} `json:"metadata"`
	Immutable bool              `json:"immutable,omitempty"`
	Data      map[string][]byte `json:"data"`
}

// KeyExport has the Secrets without which a cluster's encrypted data is lost.
type KeyExport struct{ Secrets []Secret }

// ReadKeys reads the cluster's identity, and the Secrets with the keys of encrypted OSDs.
func (c Client) ReadKeys(ctx context.Context) (export KeyExport, err error) {
	var list struct{ Items []Secret }
	if err := c.Get(ctx, &list, "secrets", "--selector=holdfast.io/cluster"); err != nil {
		return export, fmt.Errorf("read the Secrets in the namespace %s: %w", c.Namespace, err)
	}
	hasIdentity := false
	for _, s := range list.Items {
		cluster := s.Metadata.Labels["holdfast.io/cluster"]
		isIdentity := s.Metadata.Name == cluster+"-identity"
		if !isIdentity && s.Metadata.Name != keyexport.OSDKeysSecret(cluster) && len(s.Data["luks"]) == 0 {
			continue
		}
		annotations := map[string]string{keyexport.AnnotationExported: keyexport.ExportMark(slices.Collect(maps.Keys(s.Data)))}
		for key, value := range s.Metadata.Annotations { // kubectl's own annotation is a second copy of the data
			if strings.HasPrefix(key, "holdfast.io/") && key != "holdfast.io/delete" && key != keyexport.AnnotationExported {
				annotations[key] = value
			}
		}
		s.APIVersion, s.Kind, s.Metadata.Annotations = "v1", "Secret", annotations
		export.Secrets, hasIdentity = append(export.Secrets, s), hasIdentity || isIdentity
	}
	if !hasIdentity {
		return export, fault.New(fault.NotFound, "the namespace %s has no keys of a CephCluster: choose another one with -n", c.Namespace)
	}
	return export, nil
}

// Manifest returns the file for `kubectl apply`.
func (e KeyExport) Manifest() ([]byte, error) {
	text, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": e.Secrets}, "", "  ")
	return append(text, '\n'), err
}

// MarkExported records on each Secret which of its entries the export has.
func (c Client) MarkExported(ctx context.Context, e KeyExport) error {
	for _, s := range e.Secrets {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		mark := keyexport.AnnotationExported + "=" + s.Metadata.Annotations[keyexport.AnnotationExported]
		_, err := c.Runner.Run(limited, c.Command("annotate", "--overwrite", "secret", s.Metadata.Name, mark))
		cancel()
		if err != nil {
			return fmt.Errorf("annotate the Secret %s: %w", s.Metadata.Name, err)
		}
	}
	return nil
}
