package mirror

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/link"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The calls between two clusters. Both sides of a link serve all of them.
const (
	// callPair replaces the key of an invitation by the caller's own.
	callPair jsonrpc.Method[[]byte, jsonrpc.None] = "/v1/pair"
	// callHello checks that the cluster works. If the request is true, it also calls back, and checks the CSI services.
	callHello jsonrpc.Method[bool, jsonrpc.None] = "/v1/hello"
	// callState takes the ID of a mirror.
	callState jsonrpc.Method[string, side] = "/v1/state"
	// callBegin prepares the copy, and callData continues where it says.
	callBegin jsonrpc.Method[offer, position] = "/v1/begin"
	callData  jsonrpc.Upload[upload]          = "/v1/data"
	// callHandOver makes the primary send its last writes and become a copy.
	callHandOver jsonrpc.Method[string, side]          = "/v1/hand-over"
	callSums     jsonrpc.Method[sumsRequest, [][]byte] = "/v1/sums"
	// callUnlock names the volume by the ID of its mirror. The receiver stores no passphrase.
	callUnlock jsonrpc.Method[mirrorapi.UnlockRequest, jsonrpc.None] = "/v1/unlock"
)

// side is one cluster's state of a mirror. Role is empty if that cluster has no such mirror.
type side struct {
	Role   role   `json:"role,omitempty"`
	Term   int    `json:"term,omitempty"`
	Newest string `json:"newest,omitempty"` // the key of a point
	// IsDemoted is set for a copy that has received nothing since its demotion.
	IsDemoted bool `json:"demoted,omitempty"`
	IsInUse   bool `json:"in_use,omitempty"`
	IsStopped bool `json:"stopped,omitempty"`
	IsLocked  bool `json:"locked,omitempty"`
}

func (j *job) side() side {
	return side{j.m.Role, j.m.Term, j.m.newest().Key, last(j.m.Points).Unsent, j.isInUse(), j.m.Stopped, j.m.Locked}
}

// offer describes a point that the primary wants to send.
type offer struct {
	ID     string         `json:"id"`
	Term   int            `json:"term"`
	Period retention.Rule `json:"period"`

	Volume  string           `json:"volume"`
	Claim   *mirrorapi.Claim `json:"claim,omitempty"`
	IsFiles bool             `json:"files,omitempty"`
	Block   bool             `json:"block,omitempty"`
	FsType  string           `json:"fs_type,omitempty"`
	Secret  *kms.Wrapped     `json:"wrapped_key,omitempty"`

	Key    string        `json:"key"`
	Size   storage.Bytes `json:"size"` // with the LUKS header
	Length uint64        `json:"length,omitempty"`
	// Age replaces a time, because the clocks may differ.
	Age time.Duration `json:"age"`
	// Bases are the keys of the primary's other points.
	Bases []string `json:"bases,omitempty"`

	// Settings are nil if the copy keeps those that it has. Passwords has the hashes of their users, by name.
	Settings  *mirrorapi.Settings `json:"settings,omitempty"`
	Passwords map[string]string   `json:"passwords,omitempty"`
}

// position is the receiver's response to an offer. An empty Base asks for the whole volume.
type position struct {
	Base   string `json:"base,omitempty"`
	Offset uint64 `json:"offset,omitempty"`
	Done   bool   `json:"done,omitempty"`
	// IsInexact is set if the receiver has taken the base without the lock, when it was the primary.
	IsInexact bool `json:"inexact,omitempty"`
}

type upload struct {
	ID     string `json:"id"`
	Key    string `json:"key"`
	Base   string `json:"base,omitempty"`
	Offset uint64 `json:"offset,omitempty"`
}

const (
	maxTerm       = 1 << 30
	maxText       = 400
	maxVolumeName = 128 // CSI's limit, in bytes
)

var (
	idPattern = regexp.MustCompile(`^[0-9A-Za-z]{16,64}$`)
	// volumePattern matches the names that a peer may give a volume.
	volumePattern = regexp.MustCompile(`^[\pL\pN][\pL\pN\pM ._+:@-]*$`)
	// namePattern has no limit on the length, which would take megabytes with these classes.
	namePattern = regexp.MustCompile(`^[\pL\pN][\pL\pN._-]*$`)
)

// isName reports whether a text can name a peer.
func isName(text string) bool {
	return utf8.RuneCountInString(text) < 64 && namePattern.MatchString(text)
}

// check validates an offer.
func (o offer) check() error {
	least := storage.MiB
	if o.Secret != nil {
		least += luks.HeaderSize
	}
	if _, err := retention.Parse(o.Period.String()); err != nil || o.Period.IsZero() || !idPattern.MatchString(o.ID) ||
		!idPattern.MatchString(o.Key) || o.Term < 0 || o.Term > maxTerm || o.Size < least || o.Age < 0 ||
		o.FsType != "" && o.FsType != "ext4" && o.FsType != "xfs" || o.IsFiles && (o.Block || o.FsType != "" || o.Secret != nil) ||
		o.Claim != nil && !o.Claim.IsValid() ||
		o.Secret != nil && (!isName(o.Secret.KMS) || len(o.Secret.Key) > 4096) {
		return fault.New(fault.Invalid, "the description of the volume is invalid")
	}
	return nil
}

// peerError is the failure of a call. Its text may come from the peer.
type peerError struct {
	error

	name string
}

func (e peerError) Unwrap() error { return e.error }

func (e peerError) Error() string { return "peer " + e.name + ": " + printable(e.error.Error()) }

// printable keeps a peer's text from controlling or flooding a terminal.
func printable(untrusted string) string {
	text := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, untrusted))
	return string(text[:min(len(text), maxText)])
}

// call calls a peer.
func call[Q, A any](ctx context.Context, s *shared, name string, method jsonrpc.Method[Q, A], request Q) (response A, err error) {
	client, err := s.links.client(name)
	if err == nil {
		response, err = method.Call(ctx, client, request)
	}
	if err != nil {
		err = peerError{err, name}
	}
	return response, err
}

func (j *job) askPeer(ctx context.Context) (side, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	other, err := call(ctx, j.shared, j.m.Peer, callState, j.m.ID)
	other.Term = min(other.Term, maxTerm)
	return other, err
}

// askPeerInPass gives the lease up when a command changes the role, which would otherwise wait for the timeout of a dead peer.
func (j *job) askPeerInPass(ctx context.Context) (other side, err error) {
	err = j.interruptible(ctx, func(ctx context.Context) (err error) {
		other, err = j.askPeer(ctx)
		return err
	})
	return other, err
}

func isSameLink(now *peerState, was peerState) bool {
	return now != nil && now.Link == was.Link && bytes.Equal(now.Key, was.Key)
}

var errRevoked = fault.New(fault.Denied, "this cluster was removed or replaced as a peer there")

// handlerFor returns the calls of a peer. Each checks the stored state, so that a revocation on any machine has effect at once.
func (s *Service) handlerFor(caller peerState) http.Handler {
	mux := http.NewServeMux()
	if caller.isInvited() {
		callPair.Handle(mux, serve(s, caller, (*session).pair))
		return mux
	}
	callHello.Handle(mux, serve(s, caller, (*session).hello))
	callState.Handle(mux, serve(s, caller, func(x *session, ctx context.Context, p peerState, id string) (side, error) {
		if !idPattern.MatchString(id) {
			return side{}, errNoMirror
		}
		m, _, err := load[mirror](ctx, x.store, mirrorKey(p.Name, id))
		j := &job{access: x.access, m: m}
		if err == nil && m.Role == primary {
			err = j.findVolume(ctx)
		}
		return j.side(), err
	}))
	callBegin.Handle(mux, serve(s, caller, (*session).begin))
	callHandOver.Handle(mux, serve(s, caller, (*session).handOver))
	callSums.Handle(mux, serve(s, caller, (*session).sums))
	callUnlock.Handle(mux, serve(s, caller, (*session).unlockForPeer))
	callData.Handle(mux, func(ctx context.Context, u upload, body io.ReadCloser) error {
		_, err := serve(s, caller, func(x *session, ctx context.Context, p peerState, u upload) (jsonrpc.None, error) {
			return jsonrpc.None{}, x.withPeersMirror(ctx, p, u.ID, func(j *job, ctx context.Context) error { return j.receive(ctx, u, body) })
		})(ctx, u)
		return err
	})
	return mux
}

func serve[Q, A any](
	s *Service, caller peerState, do func(*session, context.Context, peerState, Q) (A, error),
) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, request Q) (response A, err error) {
		err = s.withSession(ctx, func(x *session) error {
			known, _, err := load[index](ctx, x.store, indexObject)
			if err != nil {
				return err
			}
			if !isSameLink(known.peer(caller.Name), caller) {
				return errRevoked
			}
			response, err = do(x, ctx, *known.peer(caller.Name), request)
			return err
		})
		return response, err
	}
}

// withPeersMirror is the only way from a peer's call to a volume.
func (x *session) withPeersMirror(ctx context.Context, p peerState, id string, do func(*job, context.Context) error) error {
	if !idPattern.MatchString(id) {
		return errNoMirror
	}
	return x.withMirror(ctx, mirrorKey(p.Name, id), true, func(j *job, ctx context.Context) error {
		if !isSameLink(j.peer, p) {
			return errRevoked
		}
		return do(j, ctx)
	})
}

func (x *session) pair(ctx context.Context, caller peerState, key []byte) (jsonrpc.None, error) {
	defer x.loop.Wake()
	_, err := update(ctx, x.store, indexObject, func(i *index) error {
		p := i.peer(caller.Name)
		if !isSameLink(p, caller) || !x.Now().Before(p.InvitedUntil) || !link.IsPublicKey(key) {
			return errRevoked
		}
		p.Key, p.InvitedUntil = key, time.Time{}
		return nil
	})
	return jsonrpc.None{}, err
}

func (x *session) hello(ctx context.Context, caller peerState, callBack bool) (none jsonrpc.None, err error) {
	if callBack {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err = call(ctx, x.shared, caller.Name, callHello, false)
		err = errors.Join(err, x.csi.Probe(ctx))
	}
	return none, err
}
