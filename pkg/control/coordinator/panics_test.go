package coordinator

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

func TestAPanicOfAPlannerEndsItsCallAlone(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	contexts, _ := callers(t, ca)
	s := serverOn(t, newMemory(), "c1")
	var log bytes.Buffer
	s.logger = slog.New(slog.NewTextHandler(&log, nil))
	call := func(method string) error {
		_, err := s.unary(contexts[0], nil, &grpc.UnaryServerInfo{FullMethod: "/holdfast/" + method}, func(context.Context, any) (any, error) {
			panic("no such bucket")
		})
		return err
	}
	if err := call("PlanRebalance"); status.Code(err) != codes.Internal || !strings.Contains(err.Error(), "no such bucket") {
		t.Error(err)
	}
	if !strings.Contains(log.String(), "panics_test.go") {
		t.Errorf("no stack in the log: %s", &log)
	}
	defer func() {
		if recover() == nil {
			t.Error("a call that changes something goes on after a panic")
		}
	}()
	_ = call("RemoveMember")
}
