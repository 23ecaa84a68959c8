package main

import (
	"fmt"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/health/alerts"
)

// alertsHead is the header of both alert files.
const alertsHead = "# `make generate` writes this file from pkg/health/alerts. docs/guides/monitoring.md explains how to use it.\n"

// alertFiles returns the alerts as a Prometheus rule file and as a PrometheusRule for prometheus-operator.
func alertFiles() (files, error) {
	object := map[string]any{
		"apiVersion": "monitoring.coreos.com/v1", "kind": "PrometheusRule",
		"metadata": map[string]string{"name": "holdfast", "namespace": "holdfast-system"},
		"spec":     alerts.Rules(),
	}
	list := files{}
	for name, content := range map[string]any{"alerts.yaml": alerts.Rules(), "prometheusrule.yaml": object} {
		text, err := yaml.Marshal(content)
		if err != nil {
			return nil, fmt.Errorf("write %s: %w", name, err)
		}
		list[name] = alertsHead + string(text)
	}
	return list, nil
}
