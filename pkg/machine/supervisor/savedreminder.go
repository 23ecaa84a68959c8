package supervisor

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// Holdfast cannot see whether a secret is stored outside of the building, so the status reminds the user until they confirm it.

func isConfirmed(saved map[string]string, identity string) bool {
	return slices.Contains(strings.Fields(saved[installation.ConfirmedKey]), installation.Fingerprint([]byte(identity)))
}

// secretsToSave returns the fingerprints of all secrets that belong elsewhere, and the names of those that are not confirmed.
func (s *Supervisor) secretsToSave(saved map[string]string) (fingerprints, unconfirmed []string, err error) {
	add := func(name, identity string) {
		fingerprints = append(fingerprints, installation.Fingerprint([]byte(identity)))
		if !isConfirmed(saved, identity) {
			unconfirmed = append(unconfirmed, name)
		}
	}
	if record := saved[installation.ExportedKey]; record != "" {
		add("the last key export", record)
	}
	if !s.in.HasBackups() {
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
	if !s.life.IsUp() {
		return unsaved, fault.New(fault.Unavailable, "the cluster is not up")
	}
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	count, _, err := s.countUnexported(ctx)
	unsaved.EncryptedData = count.HasEncryptedData()
	if err != nil || !s.in.HasBackups() {
		return unsaved, err
	}
	saved, err := s.access.ReadSaved(ctx)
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
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	saved, err := s.access.ReadSaved(ctx)
	if err == nil && s.in.HasBackups() { // the targets are unknown after a start, and another machine may have added one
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
	return unconfirmed, s.access.SetSaved(ctx, installation.ConfirmedKey, strings.Join(fingerprints, "\n"))
}
