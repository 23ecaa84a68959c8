package mirror

import (
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Commands are the requests of the CLI and of the operator.
type Commands struct {
	Invite  func(context.Context, mirrorapi.PeerRequest) (mirrorapi.Invitation, error)
	Connect func(context.Context, mirrorapi.PeerRequest) (mirrorapi.Peer, error)
	Set     func(context.Context, mirrorapi.PeerRequest) (mirrorapi.Change, error)
	Remove  func(context.Context, mirrorapi.PeerRequest) (mirrorapi.Overview, error)
	Protect func(context.Context, mirrorapi.VolumeRequest) ([]statusapi.Mirror, error)
	Unlock  func(context.Context, mirrorapi.UnlockRequest) (statusapi.Mirror, error)

	Run                      func(context.Context, mirrorapi.VolumeRequest, func(string)) (statusapi.Mirror, error)
	Promote, Demote, Release func(context.Context, mirrorapi.VolumeRequest, func(string)) (mirrorapi.Outcome, error)
}

// Commands returns the service's commands.
func (s *Service) Commands() Commands {
	return Commands{
		Invite: quiet(command(s, (*session).invite)), Connect: quiet(command(s, (*session).connect)),
		Set: quiet(command(s, (*session).setPeer)), Remove: quiet(command(s, (*session).removePeer)),
		Protect: quiet(command(s, (*session).protect)), Unlock: quiet(command(s, (*session).unlock)),
		Run: command(s, (*session).runNow), Promote: command(s, (*session).promote), Demote: command(s, (*session).demote),
		Release: command(s, (*session).release),
	}
}

// Register adds the calls of the CLI.
func (s *Service) Register(mux *http.ServeMux) {
	c := s.Commands()
	mirrorapi.Status.Handle(mux, func(ctx context.Context, _ jsonrpc.None) (mirrorapi.Overview, error) { return s.Overview(ctx) })
	mirrorapi.Invite.Handle(mux, c.Invite)
	mirrorapi.Connect.Handle(mux, c.Connect)
	mirrorapi.Set.Handle(mux, c.Set)
	mirrorapi.Remove.Handle(mux, c.Remove)
	mirrorapi.Protect.Handle(mux, c.Protect)
	mirrorapi.Unlock.Handle(mux, c.Unlock)
	mirrorapi.Run.Handle(mux, c.Run)
	mirrorapi.Promote.Handle(mux, c.Promote)
	mirrorapi.Demote.Handle(mux, c.Demote)
	mirrorapi.Release.Handle(mux, c.Release)
}

func command[Q, A any](s *Service, do func(*session, context.Context, Q) (A, error)) func(context.Context, Q, func(string)) (A, error) {
	return func(ctx context.Context, request Q, progress func(string)) (response A, err error) {
		defer s.loop.Wake()
		err = s.withSession(ctx, func(x *session) (err error) {
			x.progress = progress
			response, err = do(x, ctx, request)
			return err
		})
		_, _ = s.refresh(ctx) // the next pass tries again
		return response, err
	}
}

func quiet[Q, A any](do func(context.Context, Q, func(string)) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, request Q) (A, error) { return do(ctx, request, func(string) {}) }
}
