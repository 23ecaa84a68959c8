package admin

import (
	"net/http"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func (s *Server) records(r *http.Request) (volumeapi.Inventory, error) {
	found := volumeapi.Inventory{Records: []volumeapi.Record{}}
	err := forEachController(s, func(c Controller) error {
		more, err := recordsOf(c, r)
		found.Records = append(found.Records, more.Records...)
		found.Problems = append(found.Problems, more.Problems...)
		return err
	})
	return found, err
}

// recordsOf returns the records that match the request's query, or all records.
func recordsOf(c Controller, r *http.Request) (volumeapi.Inventory, error) {
	if query := r.URL.Query(); !query.Has("name") {
		if query.Get("condition") == "true" {
			return c.CheckedInventory(r.Context(), query.Get("of"))
		}
		return c.Inventory(r.Context())
	}
	q, err := volumeapi.ParseQuery(r.URL.Query())
	if err != nil {
		return volumeapi.Inventory{}, err
	}
	return c.Lookup(r.Context(), q)
}

func (s *Server) counts(r *http.Request) (volumeapi.Counts, error) {
	sum := volumeapi.Counts{Volumes: map[storage.Driver]int{}, Encrypted: map[string]int{}}
	err := forEachController(s, func(c Controller) error {
		one, err := c.Count(r.Context())
		for driver, n := range one.Volumes {
			sum.Volumes[driver] += n
		}
		for kms, n := range one.Encrypted {
			sum.Encrypted[kms] += n
		}
		return err
	})
	return sum, err
}
