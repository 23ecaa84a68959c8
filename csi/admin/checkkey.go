package admin

import (
	"net/http"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

func (s *Server) checkKey(r *http.Request) (struct{}, error) {
	request, err := read[volumeapi.RewrapRequest](r)
	if err != nil {
		return struct{}{}, err
	}
	c, err := serviceFor(s.controllers, request.ID, "controller")
	if err != nil {
		return struct{}{}, err
	}
	return struct{}{}, c.CheckKey(r.Context(), request.ID, request.Secrets)
}
