package supervisor

import (
	"bytes"
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

func (s *Supervisor) handleKeys(w http.ResponseWriter, r *http.Request) {
	if !s.life.IsUp() && !s.in.IsClient() { // a client's keys are in its files, and it may never reach its cluster again
		jsonrpc.Respond(w, nil, services.ErrNotUp())
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), installation.MonTimeout)
	defer cancel()
	if !s.in.IsClient() {
		_ = s.settings.update(ctx) // a full cluster must export its other keys, and the loop reports the error
	}
	k, err := s.access.CurrentKeys(ctx)
	if err != nil {
		jsonrpc.Respond(w, nil, err)
		return
	}
	_, _ = w.Write(keyexport.File(k).Encode()) // fails only if the client disconnects
}

func (s *Supervisor) handleKeysExported(r *http.Request) error {
	k, err := installation.ParseKeyFile(r.Body)
	if err == nil {
		err = k.RecordExport(s.in.Dir)
	}
	if err == nil && !s.in.IsClient() {
		err = s.access.SetSaved(r.Context(), installation.ExportedKey, string(k.Fingerprints()))
	}
	stored, unread := installation.StoredKeys(s.in.Dir, s.in.State.FSID)
	s.exports.noteExport(err == nil && unread == nil && bytes.Equal(k.Passphrase, stored.Passphrase) && bytes.Equal(k.KMS, stored.KMS))
	return err
}
