package workloads_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
)

var name = optest.Name

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
