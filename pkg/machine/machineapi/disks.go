package machineapi

import (
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// WipeDisk wipes a disk of any machine. Without a token, it only describes the disk.
const WipeDisk jsonrpc.Method[WipeRequest, WipeReport] = "/v1/machines/wipe-disk"

// WipeRequest is the request of WipeDisk.
type WipeRequest struct {
	Machine string `json:"machine"`
	Disk    string `json:"disk"`
	Token   string `json:"token,omitempty"`
}

// WipeReport is the response of WipeDisk. It converts to the type of the same name in package disk.
type WipeReport struct {
	Disk   storage.Disk `json:"disk"`
	Inside []string     `json:"inside,omitempty"`
}
