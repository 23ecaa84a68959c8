package coordinator

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"

	"google.golang.org/grpc"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// readOnlyMethods lists the calls that only read and plan. A panic in one of them leaves no partial change. Changes go through the log, and
// a panic while applying a command stops the process.
var readOnlyMethods = []string{
	"GetStatus", "PlanRebalance", "PlanPool", "ListPools", "ExplainPool", "GetPlan", "ListPlans", "GetThrottle", "ListPolicies", "ListHistory",
	"ListNodes",
}

// callWithRecover runs a call, and turns a panic into an error if the call is one of the readOnlyMethods. Without this recovery, one
// request could crash all members, because the client retries on the next member after each crash.
func (s *Server) callWithRecover(ctx context.Context, method string, request any, next grpc.UnaryHandler) (response any, err error) {
	if !slices.Contains(readOnlyMethods, method) {
		return next(ctx, request)
	}
	defer func() {
		if r := recover(); r != nil {
			s.logger.Error("call panicked", logging.KeyMethod, method, "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			response, err = nil, fmt.Errorf("%s hit a bug in this program (%v): report it with the stack trace from the log of coordinator %s",
				method, r, s.members.Name())
		}
	}()
	return next(ctx, request)
}
