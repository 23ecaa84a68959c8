package volumeapi_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// serving returns the client of a service that responds to every query with the same inventory.
func serving(t *testing.T, inventory volumeapi.Inventory) *volumeapi.Client {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+volumeapi.PathRecords, func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(inventory); err != nil {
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
	go func() { served <- unixhttp.Serve(ctx, listener, mux) }()
	t.Cleanup(func() {
		stop()
		<-served
	})
	return volumeapi.NewClient(socket)
}

// After an upgrade, the released CSI process runs until it is restarted. It ignores queries and cannot count.
func TestLookupsAndCountsWorkWithAReleasedService(t *testing.T) {
	ctx := t.Context()
	client := serving(t, volumeapi.Inventory{Records: []volumeapi.Record{
		{Kind: "volume", Driver: storage.RBD, Name: "a", State: "ready", Encryption: "default"},
		{Kind: "snapshot", Driver: storage.RBD, Name: "a", State: "ready", Encryption: "default"},
		{Kind: "volume", Driver: storage.RBD, Name: "b", State: "creating"},
	}})
	if found, err := client.Lookup(ctx, volumeapi.Query{Kind: "snapshot", Name: "a"}); err != nil || len(found) != 1 {
		t.Errorf("lookup: %+v, %v", found, err)
	}
	if counts, err := client.Counts(ctx); err != nil || counts.Volumes[storage.RBD] != 1 || counts.Encrypted["default"] != 2 {
		t.Errorf("counts: %+v, %v", counts, err)
	}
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
