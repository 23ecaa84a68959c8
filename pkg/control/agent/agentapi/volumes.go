package agentapi

// VolumesFile is the name of a file beside an agent's certificate. It is a JSON array of the Volumes that no selection may take.
const VolumesFile = "volumes.json"

// Volume is a PersistentVolume that may be a disk of the agent's node.
type Volume struct {
	Name string `json:"name"`
	// Path is set for a local volume, and Handle for a volume that a CSI driver has attached.
	Path   string `json:"path,omitempty"`
	Handle string `json:"handle,omitempty"`
}
