package rescue

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

func TestAClientLearnsWhichErrorsToWaitOut(t *testing.T) {
	for class, want := range map[error]error{fault.Busy: fault.Busy, fault.Exhausted: fault.Exhausted, fault.Invalid: fault.Unavailable} {
		node := httptest.NewTLSServer(serveJSON(func(*http.Request) (Report, error) { return Report{}, fault.New(class, "the reason") }))
		_, err := (&Client{rpc: jsonrpc.Client{MayRetry: true, HTTP: node.Client(), URL: node.URL, Classes: transientErrors}}).Report(t.Context())
		if !errors.Is(err, want) || err.Error() != "the reason" {
			t.Errorf("%v arrives as %v, want the class %v", class, err, want)
		}
		node.Close()
	}
}
