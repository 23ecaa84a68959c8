package mirrorapi

import (
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// Settings are what a volume needs to be used and protected after a promotion. They have no secrets and no commands.
type Settings struct {
	Schedules Schedules          `json:"schedules,omitzero"`
	Mounts    []Mount            `json:"mounts,omitempty"`
	Share     *share.Description `json:"share,omitempty"`
}

// Schedules are the rules of `volume protect`, without their target.
type Schedules struct {
	Snapshots   retention.Rule `json:"snapshots,omitzero"`
	Backups     retention.Rule `json:"backups,omitzero"`
	Options     backup.Options `json:"options,omitzero"`
	HasCommands bool           `json:"commands,omitempty"`
}

// Mount is a mount point of a volume.
type Mount struct {
	Machine     string `json:"machine"`
	Path        string `json:"path"`
	Block       bool   `json:"block,omitempty"`
	ReadOnly    bool   `json:"read_only,omitempty"`
	Confined    bool   `json:"confined,omitempty"`
	AllowSetuid bool   `json:"allow_setuid,omitempty"`
	PageCache   bool   `json:"page_cache,omitempty"`
}

// Consent is what the administrator allows a promotion to do with the settings.
type Consent struct {
	// Approval is that of the preview. Without it, or if the settings have changed since, none of them is applied.
	Approval string `json:"approval,omitempty"`
	// NoSettings discards them.
	NoSettings bool `json:"no_settings,omitempty"`
	NFS        bool `json:"nfs,omitempty"`
	// Target is the backup target in this cluster for a rule that arrives.
	Target string `json:"target,omitempty"`
}

// Effects are the changes that a command makes, or would make, besides that of a mirror's role.
type Effects struct {
	Changes []string `json:"changes,omitempty"`
	// Conflicts are the settings that are left out, each with its reason and remedy.
	Conflicts []string `json:"conflicts,omitempty"`
	// Paths are the mount points among the changes.
	Paths []string `json:"paths,omitempty"`
	// IsIncomplete is set if the promotion should be repeated once a conflict is resolved.
	IsIncomplete bool `json:"incomplete,omitempty"`
}

// Outcome is a mirror after a command, or before it in a dry run.
type Outcome struct {
	statusapi.Mirror
	Effects

	Approval string `json:"approval,omitempty"`
}
