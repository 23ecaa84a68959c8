package admin

import (
	"net/http"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

func (s *Server) rollback(r *http.Request) (volumeapi.RolledBack, error) {
	request, err := read[volumeapi.RollbackRequest](r)
	if err != nil {
		return volumeapi.RolledBack{}, err
	}
	c, err := serviceFor(s.controllers, request.ID, "controller")
	if err != nil {
		return volumeapi.RolledBack{}, err
	}
	return c.Rollback(r.Context(), request)
}
