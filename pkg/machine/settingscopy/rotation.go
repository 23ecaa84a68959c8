package settingscopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

const replacementName = "holdfast/settings-next-key"

// replacement is stored before a rotation's commit, and takes effect after it. An abandoned rotation therefore leaves the export valid, and
// a rotation needs no writable OSD. It stays afterwards, because a member that was slow may write the old copy again.
type replacement struct {
	Rotation string `json:"rotation"`
	Old      string `json:"old"`
	Next     string `json:"next"`
}

// PrepareRotation makes earlier exports useless for the settings as soon as the rotation with this ID has taken place.
func (s *Copy) PrepareRotation(ctx context.Context, id string) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	old, err := commands.ConfigKeyGet(ctx, c, keyName)
	if errors.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the key of the settings: %w", err)
	}
	data, err := json.Marshal(replacement{Rotation: id, Old: string(old), Next: string(newKey())})
	if err != nil {
		return err
	}
	return commands.ConfigKeySetSecret(ctx, c, replacementName, storage.NewSecret(string(data)))
}

// followRotation returns the key to use from now on.
func (s *Copy) followRotation(ctx context.Context, c ceph.Cluster, current key) (key, error) {
	data, err := commands.ConfigKeyGet(ctx, c, replacementName)
	if errors.Is(err, fault.NotFound) {
		return current, nil
	}
	var r replacement
	switch {
	case err != nil:
		return "", fmt.Errorf("read the next key of the settings: %w", err)
	case json.Unmarshal(data, &r) != nil || r.Next == "": // the error could quote a key
		return "", fault.New(fault.Precondition, "the monitors' entry %s is damaged: run `holdfast keys rotate`", replacementName)
	case current == key(r.Next):
		return current, removeCopy(ctx, c, key(r.Old))
	case current == key(r.Old) && s.IsRotated(r.Rotation):
		return key(r.Next), s.switchKey(ctx, c, current, key(r.Next))
	}
	return current, nil
}
