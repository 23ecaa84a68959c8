package agent

import (
	"context"
	"encoding/json"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Report returns the node's description for the web page, as JSON. The format is private to Holdfast's own programs.
func (a *Agent) Report() ([]byte, error) {
	node, err := a.report(context.Background(), struct{}{})
	if err != nil {
		return nil, err
	}
	return json.Marshal(node)
}

// Locate flashes the light of the disk with the given ID for a while, and returns the name of the method that it used.
func (a *Agent) Locate(disk string) (method string, err error) {
	result, err := a.hardware.locate(storage.DiskID(disk))
	return result.Located, err
}
