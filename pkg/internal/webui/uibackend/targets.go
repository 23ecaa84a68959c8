package uibackend

import (
	"github.com/holdfast-storage/holdfast/pkg/internal/notify"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
)

// Targets converts the notification targets for the page. If they could not be read, the list has one entry with the error.
func Targets(list []notify.Status, err error) (targets []overview.Target) {
	if err != nil {
		return []overview.Target{{Error: err.Error()}}
	}
	for _, t := range list {
		targets = append(targets, overview.Target{Name: t.Name, Kind: string(t.Type), To: t.Destination, Delivered: t.Delivered, Error: t.Error})
	}
	return targets
}
