package bucket

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// documents is a gateway that stores settings. Ceph 16, on which tests/machine/s3 runs by default, knows no default encryption.
type documents struct {
	stored          map[string]string
	order           []string
	knowsEncryption bool
}

func (d *documents) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimSuffix(r.URL.RawQuery, "=")
	switch body, _ := io.ReadAll(r.Body); {
	case name == string(s3.Encryption) && !d.knowsEncryption:
		_, _ = io.WriteString(w, "<ListBucketResult/>")
	case r.Method == http.MethodPut && name == string(s3.ObjectLock):
		w.WriteHeader(http.StatusConflict)
	case r.Method == http.MethodPut:
		d.stored[name], d.order = string(body), append(d.order, name)
	case d.stored[name] == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		_, _ = io.WriteString(w, d.stored[name])
	}
}

func (d *documents) client(t *testing.T) s3.Client {
	t.Helper()
	server := httptest.NewServer(d)
	t.Cleanup(server.Close)
	store, err := s3.Open(s3.Access{Endpoint: server.URL, Key: s3.Key{ID: "id", Secret: storage.NewSecret("secret")}})
	must(t, err)
	t.Cleanup(store.Close)
	return store.Client("photos")
}

func TestEncryptionIsRestoredFirstAndThePolicyLast(t *testing.T) {
	old := &documents{knowsEncryption: true, stored: map[string]string{
		"encryption": "<SSEAlgorithm>AES256</SSEAlgorithm>", "policy": "{}", "lifecycle": "rules", "object-lock": "<DefaultRetention/>",
		"publicAccessBlock": "<BlockPublicAcls>true</BlockPublicAcls>",
	}}
	settings, err := ReadSettings(t.Context(), old.client(t))
	must(t, err)
	fresh := &documents{stored: map[string]string{}}
	if err := settings.Prepare(t.Context(), fresh.client(t)); !errors.Is(err, fault.Unsupported) {
		t.Errorf("a gateway without encryption: %v", err)
	}
	fresh.knowsEncryption = true
	must(t, settings.Prepare(t.Context(), fresh.client(t)))
	omitted, err := settings.Apply(t.Context(), fresh.client(t), true)
	if !slices.Equal(fresh.order, []string{"encryption", "lifecycle", "publicAccessBlock", "policy"}) || len(omitted) != 1 || err != nil {
		t.Errorf("the bucket got %q, without %q: %v", fresh.order, omitted, err)
	}
}
