package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// Holdfast cannot see whether a secret is stored outside of the building, so the status reminds the user until they confirm it.

// These entries of the monitors' key-value store have fingerprints, one in each line.
const (
	savedPrefix  = "holdfast/saved/"
	exportedKey  = savedPrefix + "exported" // of the secrets in the last export
	confirmedKey = savedPrefix + "confirmed"
)

func (a *cephAccess) readSaved(ctx context.Context) (map[string]string, error) {
	if a.isClient() {
		return map[string]string{}, nil
	}
	c, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	return commands.ConfigKeyDump(ctx, c, savedPrefix)
}

func (a *cephAccess) setSaved(ctx context.Context, key, value string) error {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := a.connect(ctx)
	if err == nil {
		err = commands.ConfigKeySetSecret(ctx, c, key, storage.NewSecret(value))
	}
	if err != nil {
		return fmt.Errorf("record that for all machines: %w", err)
	}
	return nil
}

func (in *installation) hasBackups() bool { return in.state.CSI && !in.isClient() }

func isConfirmed(saved map[string]string, identity string) bool {
	return slices.Contains(strings.Fields(saved[confirmedKey]), fingerprint([]byte(identity)))
}

// secretsToSave returns the fingerprints of all secrets that belong elsewhere, and the names of those that are not confirmed.
func (s *Supervisor) secretsToSave(saved map[string]string) (fingerprints, unconfirmed []string, err error) {
	add := func(name, identity string) {
		fingerprints = append(fingerprints, fingerprint([]byte(identity)))
		if !isConfirmed(saved, identity) {
			unconfirmed = append(unconfirmed, name)
		}
	}
	if record := saved[exportedKey]; record != "" {
		add("the last key export", record)
	}
	if !s.hasBackups() {
		return fingerprints, unconfirmed, nil
	}
	targets, err := s.protection.Targets()
	for _, t := range targets {
		if t.Repository != "" {
			add("the password of backup target "+t.Name, t.Repository)
		}
	}
	return fingerprints, unconfirmed, err
}

func (s *Supervisor) findUnsaved(ctx context.Context, _ jsonrpc.None) (unsaved machineapi.Unsaved, err error) {
	if !s.life.isUp() {
		return unsaved, fault.New(fault.Unavailable, "the cluster is not up")
	}
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	count, _, err := s.countUnexported(ctx)
	unsaved.EncryptedData = count.hasEncryptedData()
	if err != nil || !s.hasBackups() {
		return unsaved, err
	}
	saved, err := s.access.readSaved(ctx)
	if err = cmp.Or(err, s.protection.Refresh(ctx)); err != nil {
		return unsaved, err
	}
	targets, err := s.protection.Targets()
	for _, t := range targets {
		if t.Repository != "" && !isConfirmed(saved, t.Repository) {
			unsaved.Targets = append(unsaved.Targets, t.Name)
		}
	}
	return unsaved, err
}

func (s *Supervisor) confirmSaved(ctx context.Context, request machineapi.ConfirmRequest) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	saved, err := s.access.readSaved(ctx)
	if err == nil && s.hasBackups() { // the targets are unknown after a start, and another machine may have added one
		err = s.protection.Refresh(ctx)
	}
	if err != nil {
		return nil, err
	}
	fingerprints, unconfirmed, err := s.secretsToSave(saved)
	if err != nil || request.DryRun || len(unconfirmed) == 0 {
		return unconfirmed, err
	}
	defer s.exports.noteExport(false)
	return unconfirmed, s.access.setSaved(ctx, confirmedKey, strings.Join(fingerprints, "\n"))
}

func (f facts) savedChecks() []health.Check {
	if f.unexported.unconfirmed == "" {
		return nil
	}
	return []health.Check{{
		Code: string(codes.SecretsNotSaved), Severity: health.Info,
		Message: "a fire or a theft takes these too, unless they are stored elsewhere: " + f.unexported.unconfirmed,
		Action:  fmt.Sprintf("store them outside of this building, then run `%s`", f.command("keys", "confirm")),
	}}
}
