package volumeapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// serving returns the client of a service that responds to every query with the same inventory.
func serving(t *testing.T, inventory volumeapi.Inventory) *volumeapi.Client {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+volumeapi.PathRecords, func(w http.ResponseWriter, r *http.Request) {
		name, found := r.URL.Query().Get("name"), inventory
		found.Records = slices.DeleteFunc(slices.Clone(found.Records), func(r volumeapi.Record) bool { return r.Name != name && r.ID != name })
		if err := json.NewEncoder(w).Encode(found); err != nil {
			t.Error(err)
		}
	})
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- jsonrpc.Serve(ctx, listener, mux) }()
	t.Cleanup(func() {
		stop()
		<-served
	})
	return volumeapi.NewClient(socket)
}

func TestANameIsAmbiguousWhileADriverCannotBeRead(t *testing.T) {
	client := serving(t, volumeapi.Inventory{
		Records: []volumeapi.Record{{Kind: "volume", Driver: storage.RBD, Name: "data", ID: "hf1"}}, Problems: []string{"cephfs: timed out"},
	})
	for q, succeeds := range map[volumeapi.Query]bool{
		{Name: "data"}: false, {Name: "data", Driver: storage.RBD}: true, {Name: "hf1"}: true, {Name: "other", Driver: storage.RBD}: false,
	} {
		q.Kind = "volume"
		if _, err := client.Lookup(t.Context(), q); (err == nil) != succeeds {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func TestCountsRefuseAnOlderService(t *testing.T) {
	_, err := serving(t, volumeapi.Inventory{}).Counts(t.Context())
	if !errors.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "holdfastd restart") {
		t.Error(err)
	}
}
