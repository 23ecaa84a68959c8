// Package coordinatorapi is the client of the coordinators. It finds the leader among the addresses that it knows. It is pure Go, so that
// the CLI can import it.
package coordinatorapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// EndpointsFile is the name of the file with the coordinators' addresses, one per line. It is in the directory of the client's certificate.
const EndpointsFile = "endpoints"

// EncodeEndpoints returns the contents of an EndpointsFile with the given addresses.
func EncodeEndpoints(addresses []string) []byte { return []byte(strings.Join(addresses, "\n") + "\n") }

// Endpoints reads the EndpointsFile in a directory. It returns fault.NotFound if the file is missing or empty.
func Endpoints(dir string) ([]string, error) {
	return readEndpoints(filepath.Join(dir, EndpointsFile))
}

func readEndpoints(file string) ([]string, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "read the coordinators' addresses: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the coordinators' addresses: %w", err)
	}
	list := strings.Fields(string(data))
	if len(list) == 0 {
		return nil, fault.New(fault.NotFound, "%s contains no coordinator address", file)
	}
	return list, nil
}

// FilePrefix marks an address that is the path of an endpoints file. The client rereads the file, so it notices when the coordinators
// change.
const FilePrefix = "file:"

// LeaderTrailer is the gRPC trailer in which a follower returns the leader's address.
const LeaderTrailer = "holdfast-leader"

// Ping is the keepalive interval during a call. Without it, a watcher would wait forever for a dead member.
const Ping = 20 * time.Second

const pingTimeout = 5 * time.Second

// CallOption is an alias of gRPC's call option type, for the functions that are passed to Call.
type CallOption = grpc.CallOption

// Client talks to the coordinators.
type Client struct {
	certs *pki.Store

	// Resolver looks up the addresses that start with DNSPrefix. New sets it to the system's resolver.
	Resolver *net.Resolver
	named    []string
	files    []string

	mu         sync.Mutex
	addresses  []string // the address that responded last comes first
	resolvedAt time.Time
	resolveErr error // why DNS and the files returned no address
	conns      map[string]*grpc.ClientConn
}

// New creates a client. Each address has one of three forms: host:port, DNSPrefix followed by a DNS name, or FilePrefix followed by a path.
func New(store *pki.Store, addresses []string) *Client {
	c := &Client{certs: store, Resolver: net.DefaultResolver, conns: map[string]*grpc.ClientConn{}}
	for _, a := range addresses {
		if name, ok := strings.CutPrefix(a, DNSPrefix); ok {
			c.named = append(c.named, name)
		} else if file, ok := strings.CutPrefix(a, FilePrefix); ok {
			c.files = append(c.files, file)
		} else {
			c.addresses = append(c.addresses, a)
		}
	}
	return c
}

// Close closes the client's connections.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close() // fails only if it was already closed
	}
	clear(c.conns)
}

// At returns the API of the member at one address, whether or not it is the leader.
func (c *Client) At(address string) (Member, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	conn, ok := c.conns[address]
	if !ok {
		var err error
		conn, err = grpc.NewClient("passthrough:///"+address,
			grpc.WithTransportCredentials(credentials.NewTLS(c.certs.Client(pki.GRPC, pki.Coordinator, ""))),
			grpc.WithUserAgent(fmt.Sprintf(userAgentFormat, clusterversion.Current)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: Ping, Timeout: pingTimeout}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(16<<20), grpc.MaxCallSendMsgSize(16<<20)))
		if err != nil {
			return Member{}, fault.New(fault.Invalid, "coordinator at %q: %w", address, err)
		}
		c.conns[address] = conn
	}
	return Member{
		coordinatorv1.NewCoordinatorClient(conn), coordinatorv1.NewNodeReportsClient(conn), coordinatorv1.NewRostersClient(conn),
	}, nil
}

// addressCacheTTL is how long addresses from DNS and files are cached.
const addressCacheTTL = 30 * time.Second

// Addresses returns all known addresses, including those from DNS and files. The address that responded most recently comes first.
func (c *Client) Addresses(ctx context.Context) []string {
	c.mu.Lock()
	known, fresh := slices.Clone(c.addresses), len(c.addresses) > 0 && time.Since(c.resolvedAt) < addressCacheTTL
	c.mu.Unlock()
	if len(c.named)+len(c.files) == 0 || fresh {
		return known
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var found []Named
	var failed error
	for _, name := range c.named {
		list, err := Lookup(ctx, c.Resolver, name)
		found, failed = append(found, list...), errors.Join(failed, err)
	}
	for _, file := range c.files {
		list, err := readEndpoints(file)
		failed = errors.Join(failed, err)
		for _, address := range list {
			found = append(found, Named{Address: address})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resolvedAt, c.resolveErr = time.Now(), failed
	for _, f := range found {
		if !slices.Contains(c.addresses, f.Address) {
			c.addresses = append(c.addresses, f.Address)
		}
	}
	return slices.Clone(c.addresses)
}

// noAddressError returns why there are no addresses, or nil if there are some.
func (c *Client) noAddressError() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.addresses) > 0 {
		return nil
	}
	return c.resolveErr
}

// moveToFront moves an address to the front.
func (c *Client) moveToFront(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses = slices.DeleteFunc(c.addresses, func(a string) bool { return a == address })
	c.addresses = slices.Insert(c.addresses, 0, address)
}

// retryInterval is the pause between two rounds over all members.
const retryInterval = 200 * time.Millisecond

// Call calls the leader. It tries the members in turn until one responds or ctx is done. The given function may therefore run more than
// once, so a request that must not be repeated needs an idempotency key. It returns fault.Unsupported if the leader lacks the call, or if
// another member lacks it and none responds as the leader.
func Call[T any](
	ctx context.Context, c *Client, call func(context.Context, Member, ...CallOption) (T, error),
) (T, error) {
	var none T
	var last, unsupported error
	for {
		for _, address := range c.Addresses(ctx) {
			response, hint, err := try(ctx, c, address, call)
			if hint != "" && hint != address {
				response, _, err = try(ctx, c, hint, call)
				address = hint
			}
			if hint == "" && status.Code(err) == codes.Unimplemented { // during a rollout, an older follower responds like this
				unsupported = err
				continue
			}
			if err == nil || !isRetryable(err) {
				c.moveToFront(address)
				return response, fault.FromStatus(err)
			}
			last = err
		}
		if unsupported != nil {
			return none, fault.FromStatus(unsupported)
		}
		if !wait.For(ctx, retryInterval) {
			return none, fault.New(fault.Unavailable, "no coordinator responds as the leader (%s): %w",
				describe(cmp.Or(last, c.noAddressError())), ctx.Err())
		}
	}
}

// Once calls the leader exactly once, with the caller's full deadline. Use it for calls that take long or must not be repeated.
func Once[T any](
	ctx context.Context, c *Client, call func(context.Context, Member, ...CallOption) (T, error),
) (T, error) {
	var none T
	s, err := Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.Status, error) {
		s, err := api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{}, o...)
		if err == nil && s.GetLeader().GetAddress() == "" {
			err = status.Error(codes.Unavailable, "no leader")
		}
		return s, err
	})
	if err != nil {
		return none, err
	}
	api, err := c.At(s.GetLeader().GetAddress())
	if err != nil {
		return none, err
	}
	response, err := call(ctx, api)
	return response, fault.FromStatus(err)
}

// attemptTimeout is the timeout for one member, so that a dead one does not use up the caller's time.
const attemptTimeout = 3 * time.Second

func try[T any](
	ctx context.Context, c *Client, address string, call func(context.Context, Member, ...CallOption) (T, error),
) (response T, hint string, err error) {
	api, err := c.At(address)
	if err != nil {
		return response, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var trailer metadata.MD
	response, err = call(ctx, api, grpc.Trailer(&trailer))
	if values := trailer.Get(LeaderTrailer); err != nil && len(values) == 1 {
		hint = values[0]
	}
	return response, hint, err
}

// isRetryable reports whether a retry or another member may succeed.
func isRetryable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}

func describe(err error) string {
	if err == nil {
		return "no coordinator was contacted"
	}
	return fmt.Sprint(status.Convert(err).Message())
}

// MaxBackupSize is the size of the largest backup that Restore accepts, in bytes.
const MaxBackupSize = 1 << 30
