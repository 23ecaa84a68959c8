package server

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// margin is how long before the caller's deadline the service sends its response. Responding early lets the caller see UNAVAILABLE with an
// explanation instead of a bare DEADLINE_EXCEEDED. The margin must be long enough for a busy machine.
const margin = time.Second

type interceptor struct {
	log     *slog.Logger
	metrics *Metrics
	driver  string
}

// identified is implemented by requests that have a volume ID, which is then logged.
type identified interface{ GetVolumeId() string }
type named interface{ GetName() string }

func (i *interceptor) intercept(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
) (response any, _ error) {
	method := path.Base(info.FullMethod)
	log := i.log.With(logging.KeyMethod, method, logging.KeyRequest, rand.Text()[:8])
	if r, ok := request.(identified); ok && r.GetVolumeId() != "" {
		log = log.With(logging.KeyVolume, r.GetVolumeId())
	}
	if r, ok := request.(named); ok && r.GetName() != "" {
		log = log.With(logging.KeyName, r.GetName())
	}
	err := i.watch(log, method, func() (err error) {
		response, err = call(ctx, request, next)
		return err
	})
	return response, fault.Status(err)
}

// interceptStream is the counterpart of intercept for streaming calls. The handler gets the caller's full deadline, because a partial
// stream is useful.
func (i *interceptor) interceptStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	method := path.Base(info.FullMethod)
	log := i.log.With(logging.KeyMethod, method, logging.KeyRequest, rand.Text()[:8])
	return fault.Status(i.watch(log, method, func() error { return next(service, stream) }))
}

// watch counts, times and logs a call.
func (i *interceptor) watch(log *slog.Logger, method string, handle func() error) error {
	finish := i.metrics.start(i.driver, method)
	start := time.Now()
	err := handle()
	took := time.Since(start)
	code := fault.Code(err)
	finish(code, took)
	log = log.With(logging.KeyTook, took.Round(time.Microsecond))
	switch {
	case err == nil:
		log.Debug("call succeeded")
	case code == codes.Internal || code == codes.Unknown:
		log.Error("call failed", "code", code.String(), logging.KeyError, err)
	default:
		log.Warn("call refused", "code", code.String(), logging.KeyError, err)
	}
	return err
}

// call runs the handler with a deadline slightly before the caller's. Background work that the handler started continues past that
// deadline. The caller gets UNAVAILABLE, and gets the result of that work when it retries.
func call(ctx context.Context, request any, next grpc.UnaryHandler) (any, error) {
	inner := ctx
	if deadline, ok := ctx.Deadline(); ok {
		early := deadline.Add(-min(margin, time.Until(deadline)/4))
		var cancel context.CancelFunc
		inner, cancel = context.WithDeadline(ctx, early)
		defer cancel()
	}
	response, err := next(inner, request)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fault.New(fault.Unavailable,
			"the call did not finish before its deadline: the cluster is slow or not responding (check `ceph status` and the network); retry: %v",
			err)
	}
	return response, err
}
