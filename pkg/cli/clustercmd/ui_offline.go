package clustercmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/web"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// noCluster is the backend of a page that only calculates and explains.
type noCluster struct {
	command string
	why     error
}

func (n noCluster) Overview(context.Context) (model.Overview, error) {
	return model.Overview{Command: n.command, Absent: true, Health: health.Unknown}, nil
}

func (n noCluster) Act(context.Context, model.Action) (model.Result, error) {
	return model.Result{}, n.why
}

func (n noCluster) Read(context.Context, model.Query) (model.Details, error) {
	return model.Details{}, n.why
}

func (n noCluster) Download(context.Context, model.Query, func(model.Attachment) io.Writer) error {
	return n.why
}

// serveWithoutCluster serves the page from this process until it is interrupted.
func serveWithoutCluster(cmd *cobra.Command, user web.User, why error) error {
	listen, _ := cmd.Flags().GetString("listen")
	if listen = cmp.Or(listen, "127.0.0.1:0"); !jsonrpc.IsLocal(listen) {
		return why
	}
	key := []byte(rand.Text() + rand.Text())
	server, err := web.New(web.Config{
		Backend: noCluster{console.Self(cmd), why}, Key: func() ([]byte, error) { return key, nil }, ClusterID: "none",
		Version: cmd.Root().Version, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(cmd.Context(), "tcp", listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	defer listener.Close()
	fmt.Fprintf(cmd.ErrOrStderr(), "%v.\nUntil you press Ctrl-C, this command serves only the capacity calculator and the help.\n", why)
	at := listener.Addr().String()
	if err := printLogin(cmd, model.Address{Listen: at, URL: "http://" + at + "/"}, key, user); err != nil {
		return err
	}
	return server.Serve(cmd.Context(), listener)
}
