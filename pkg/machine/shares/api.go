package shares

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// commandTimeout limits a call of the CLI, including its waits for the servers.
const commandTimeout = 3 * time.Minute

func handle[Request, Response any](
	mux *http.ServeMux, m jsonrpc.Method[Request, Response], serve func(context.Context, Request) (Response, error),
) {
	m.Handle(mux, func(ctx context.Context, r Request) (Response, error) {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		return serve(ctx, r)
	})
}

// Register adds the calls of the CLI.
func (s *Service) Register(mux *http.ServeMux) {
	handle(mux, shareapi.List, s.list)
	handle(mux, shareapi.Add, s.add)
	handle(mux, shareapi.Remove, s.remove)
	handle(mux, shareapi.SetAddress, s.changeAddress)
	handle(mux, shareapi.ListUsers, s.listUsers)
	handle(mux, shareapi.SetPassword, s.setPassword)
	handle(mux, shareapi.RemoveUser, s.removeUser)
	handle(mux, shareapi.ListGroups, s.listGroups)
	handle(mux, shareapi.ChangeGroup, s.changeGroup)
	handle(mux, shareapi.ChangeRights, s.changeRights)
	handle(mux, shareapi.Prepare, s.prepare)
	for method, dryRun := range map[jsonrpc.Method[shareapi.RestoreRequest, shareapi.Overview]]bool{
		shareapi.Restore: false, shareapi.CheckRestore: true,
	} {
		handle(mux, method, func(ctx context.Context, r shareapi.RestoreRequest) (shareapi.Overview, error) {
			return s.restore(ctx, r, dryRun)
		})
	}
	handle(mux, shareapi.Pause, s.pauseShare)
	handle(mux, shareapi.Resume, s.resumeShare)
}
