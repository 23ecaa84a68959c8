package admin

import (
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// indexed is implemented by a Controller that can find and count records without reading all of them.
type indexed interface {
	Lookup(ctx context.Context, q volumeapi.Query) (volumeapi.Inventory, error)
	Count(ctx context.Context) (volumeapi.Counts, error)
}

// checking is implemented by a Controller that can check the data of all snapshots.
type checking interface {
	CheckedInventory(ctx context.Context) (volumeapi.Inventory, error)
}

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

// recordsOf returns the records that match the request's query, or all records. The client filters them again.
func recordsOf(c Controller, r *http.Request) (volumeapi.Inventory, error) {
	if checker, ok := c.(checking); ok && !r.URL.Query().Has("name") && r.URL.Query().Get("condition") == "true" {
		return checker.CheckedInventory(r.Context())
	}
	index, ok := c.(indexed)
	if !ok || !r.URL.Query().Has("name") {
		return c.Inventory(r.Context())
	}
	q, err := volumeapi.ParseQuery(r.URL.Query())
	if err != nil {
		return volumeapi.Inventory{}, err
	}
	return index.Lookup(r.Context(), q)
}

func (s *Server) counts(r *http.Request) (volumeapi.Counts, error) {
	sum := volumeapi.Counts{Volumes: map[storage.Driver]int{}, Encrypted: map[string]int{}}
	err := forEachController(s, func(c Controller) error {
		index, ok := c.(indexed)
		if !ok {
			return fault.New(fault.Unsupported, "this CSI controller cannot count volumes")
		}
		one, err := index.Count(r.Context())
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
