// Package supervisorapi is the client of a machine's supervisor: JSON over HTTP on a unix socket in the data directory. It is pure Go, so
// that the CLI can import it. Package statusapi has the status that the supervisor returns.
package supervisorapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Socket returns the path of the API of the cluster in dir.
func Socket(dir string) string { return config.Paths{Dir: dir}.SupervisorSocket() }

// IsWiped reports whether cluster.json is known to be gone from dir. A wipe removes that file last.
func IsWiped(dir string) bool {
	_, err := os.Lstat(config.StateFile(dir))
	return errors.Is(err, fs.ErrNotExist)
}

// CoordinatorDir returns the coordinators' directory for the cluster in dir. AdminDir is a subdirectory of it.
func CoordinatorDir(dir string) string { return filepath.Join(dir, "coordinator") }

// AdminDir is the name of the directory with the administrator's certificate.
const AdminDir = "admin"

// Client talks to the supervisor of one cluster.
type Client struct {
	dir string
	rpc jsonrpc.Client
}

// RPC returns a client for the calls that other packages define.
func RPC(dir string) jsonrpc.Client {
	return jsonrpc.Client{HTTP: jsonrpc.NewUnixClient(Socket(dir)), Peer: "the supervisor", Absent: "no supervisor is running in " + dir}
}

// NewClient returns a client of the cluster in dir.
func NewClient(dir string) *Client {
	return &Client{dir, RPC(dir)}
}

// Status returns the cluster's status, or fault.Unavailable if no supervisor runs.
func (c *Client) Status(ctx context.Context) (*statusapi.Status, error) {
	return c.rpc.Call[*statusapi.Status](ctx, http.MethodGet, "/v1/status", nil)
}

// Down tells the supervisor to stop everything, and passes its progress events to the callback until the supervisor exits. If Down returns
// nil, the last event was EventReady.
func (c *Client) Down(ctx context.Context, request DownRequest, progress func(Event)) error {
	response, err := c.rpc.Open(ctx, http.MethodPost, "/v1/down", request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := ReadEvents(response.Body, progress); err != nil {
		return err
	}
	return AwaitEnd(ctx, c.dir)
}

// HasStopped reports whether the directory has a supervisor that does not run, or is stopping the cluster.
func (c *Client) HasStopped(ctx context.Context) bool {
	if _, err := config.ReadIdentity(c.dir); errors.Is(err, fault.NotFound) {
		return false
	}
	status, err := c.Status(ctx)
	return err != nil || status.State == statusapi.StateStopping
}

// OwnOSDs returns the IDs of the OSDs that are run by the supervisor. It excludes OSDs that the supervisor has handed
// over to the agent. Without a supervisor the list is empty.
func (c *Client) OwnOSDs() ([]int, error) {
	data, err := os.ReadFile(config.StateFile(c.dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster's record: %w", err)
	}
	var state struct {
		OSDs []struct {
			ID         int  `json:"id"`
			HandedOver bool `json:"handed_over"`
		} `json:"osds"`
	}
	if err := json.Unmarshal(data, &state); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %w", config.StateFile(c.dir), err)
	}
	var ids []int
	for _, o := range state.OSDs {
		if !o.HandedOver {
			ids = append(ids, o.ID)
		}
	}
	return ids, nil
}

// HandOverPath returns the path of the request to hand an OSD over to the agent.
func HandOverPath(id string) string { return "/v1/osds/" + id + "/hand-over" }

// HandOver makes the supervisor stop one of its OSDs and never restart it. From then on the agent runs the OSD. Other OSDs are not
// affected. It returns fault.Unavailable if no supervisor runs.
func (c *Client) HandOver(ctx context.Context, id int) error {
	return c.rpc.Post(ctx, HandOverPath(strconv.Itoa(id)), nil)
}

// PathYieldAgent is the path of the request to stop the supervisor's default agent.
const PathYieldAgent = "/v1/agent/yield"

// YieldAgent asks the supervisor to stop the agent that `holdfast up` started by default. It returns once that agent has exited, so that
// the caller can run its own agent for the directory.
func (c *Client) YieldAgent(ctx context.Context) error {
	return c.rpc.Post(ctx, PathYieldAgent, nil)
}

// PathGateway is the path of the request to start, change or stop the S3 gateway.
const PathGateway = "/v1/s3"

// Gateway describes a change to the S3 gateway. Empty fields are left unchanged.
type Gateway struct {
	On          bool   `json:"on,omitempty"`
	Off         bool   `json:"off,omitempty"`
	Listen      string `json:"listen,omitempty"`      // IP:PORT
	Certificate string `json:"certificate,omitempty"` // a PEM file with certificate and key, or NoCertificate
}

// NoCertificate removes a certificate that the user supplied earlier.
const NoCertificate = "none"

// SetGateway returns once the change has been applied.
func (c *Client) SetGateway(ctx context.Context, g Gateway) error {
	return c.rpc.Post(ctx, PathGateway, g)
}

// PathAdmitPools is the path of the request to grant caps for new pools.
const PathAdmitPools = "/v1/admit-pools"

// AdmitPools makes the supervisor give the CSI users caps for the pools created by `holdfast pool create`. Without this call, the
// supervisor would do so automatically a moment later. It returns fault.Unavailable if no supervisor runs.
func (c *Client) AdmitPools(ctx context.Context) error {
	return c.rpc.Post(ctx, PathAdmitPools, nil)
}

// PathCSIFiles is the path of the request to rewrite the files of CSI clients.
const PathCSIFiles = "/v1/csi-files"

// WriteCSIFiles makes the supervisor rewrite DIR/csi from DIR/keys. It returns fault.Unavailable if no supervisor runs.
func (c *Client) WriteCSIFiles(ctx context.Context) error {
	return c.rpc.Post(ctx, PathCSIFiles, nil)
}

// AwaitEnd waits until the supervisor of dir has exited. It detects the exit when the lock on DIR/run/lock is released, or when the lock
// file is removed together with the directory.
func AwaitEnd(ctx context.Context, dir string) error {
	lock, err := filelock.Open(filepath.Join(dir, "run", "lock"), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open the directory's lock: %w", err)
	}
	defer lock.Close()
	return wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		err := lock.TryLock(filelock.Shared)
		if err != nil && !errors.Is(err, fault.Busy) {
			return false, fmt.Errorf("check the directory's lock: %w", err)
		}
		return err == nil, nil
	})
}

// Follow passes on the progress of the current bring-up until it finishes.
func (c *Client) Follow(ctx context.Context, progress func(Event)) error {
	response, err := c.rpc.Open(ctx, http.MethodGet, "/v1/up", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return ReadEvents(response.Body, progress)
}

// ReadEvents reads one JSON event per line. It returns nil at EventReady, and an error with the event's text at EventFail. It also returns
// an error if the input ends before either event.
func ReadEvents(r io.Reader, progress func(Event)) error {
	scanner := bufio.NewScanner(r)
	for scanner.Scan() {
		var event Event
		if err := json.Unmarshal(scanner.Bytes(), &event); err != nil {
			return fmt.Errorf("decode progress: %w", err)
		}
		progress(event)
		switch event.State {
		case EventReady:
			return nil
		case EventFail:
			return errors.New(event.Text)
		}
	}
	if err := scanner.Err(); err != nil {
		return fmt.Errorf("read progress: %w", err)
	}
	return fault.New(fault.Unavailable, "the supervisor exited without an error message")
}
