package operator

import (
	"maps"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

func withCheck(o observe.Observation, name string, severity health.Level, message string) observe.Observation {
	check := commands.Check{Severity: string(severity)}
	check.Summary.Message = message
	checks := map[string]commands.Check{name: check}
	maps.Copy(checks, o.Status.Health.Checks)
	o.Status.Health.Checks = checks
	return o
}

func withVersions(o observe.Observation, versions string) observe.Observation {
	o.Versions = versions
	return o
}
