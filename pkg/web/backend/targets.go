package backend

import (
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Targets converts the notification targets for the page. If they could not be read, the list has one entry with the error.
func Targets(list []notify.Status, err error) (targets []model.Target) {
	if err != nil {
		return []model.Target{{Error: err.Error()}}
	}
	for _, t := range list {
		targets = append(targets, model.Target{Name: t.Name, Kind: string(t.Type), To: t.Destination, Delivered: t.Delivered, Error: t.Error})
	}
	return targets
}
