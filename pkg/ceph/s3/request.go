package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3 requires this checksum
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// Client reaches one bucket through the S3 API.
type Client struct {
	Bucket string

	store *Store
	key   Key
	// mayOverride repeats a request that was denied, as the administrator.
	mayOverride bool
}

// AsOwner returns a client that uses a key of a user, to whom its bucket and its objects then belong.
func (s *Store) AsOwner(ctx context.Context, owner, bucket string) (Client, error) {
	user, err := s.User(ctx, owner)
	if err != nil {
		return Client{}, err
	}
	if len(user.Keys) == 0 {
		return Client{}, fault.New(fault.Precondition,
			"user %s has no key, which is needed to create or change a bucket: `holdfast bucket user rotate %s` creates one", owner,
			shell.Quote(owner))
	}
	return Client{Bucket: bucket, store: s, key: user.Keys[0]}, nil
}

// OverridingPolicy returns a client that acts as the administrator wherever the bucket's policy denies its own key a request. That needs
// Tool.LetAdministratorRead. The bucket's owner has full control of an object that is written in this way.
func (c Client) OverridingPolicy() Client {
	c.mayOverride = true
	return c
}

// Client returns a client that uses the key of the store's Access.
func (s *Store) Client(bucket string) Client {
	return Client{Bucket: bucket, store: s, key: s.access.Key}
}

// call is an S3 request. Without an object, it concerns the bucket.
type call struct {
	method, object string
	query          url.Values
	header         http.Header
	document       []byte
	// stream replaces document. It is not signed, because that would need a second pass.
	stream io.Reader
	length int64
}

// maxRepeated is the size up to which a stream is kept in memory, so that its request can be repeated.
const maxRepeated = 1 << 20

// open returns a response that reports success. The caller must close its body.
func (c Client) open(ctx context.Context, q call) (*http.Response, error) {
	if c.mayOverride && q.length > 0 && q.length <= maxRepeated {
		q.document = make([]byte, q.length)
		if _, err := io.ReadFull(q.stream, q.document); err != nil {
			return nil, fmt.Errorf("read its data: %w", err)
		}
		q.length = 0
	}
	stream := &loan{data: q.stream}
	first := q
	first.stream = stream
	response, err := c.attempt(ctx, first)
	if stream.end() || !c.mayOverride || !errors.Is(err, fault.Denied) {
		return response, err
	}
	if q.object != "" && (q.method == http.MethodPut || q.method == http.MethodPost) && !q.query.Has("uploadId") {
		header := http.Header{"X-Amz-Acl": {"bucket-owner-full-control"}}
		maps.Copy(header, q.header)
		q.header = header
	}
	return c.store.Client(c.Bucket).open(ctx, q)
}

// loan takes a reader back from the HTTP client, which may still be reading after an early refusal.
type loan struct {
	mu      sync.Mutex
	data    io.Reader
	wasRead bool
}

func (l *loan) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wasRead = true
	return l.data.Read(p) //nolint:wrapcheck // io.EOF must stay itself
}

func (l *loan) end() (wasRead bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.data = http.NoBody
	return l.wasRead
}

func (c Client) attempt(ctx context.Context, q call) (*http.Response, error) {
	address := c.store.access.Endpoint + "/" + c.Bucket
	if q.object != "" {
		address += "/" + httpbinding.EscapePath(q.object, false)
	}
	request, err := http.NewRequestWithContext(ctx, q.method, address, bytes.NewReader(q.document))
	if err != nil {
		return nil, err //nolint:wrapcheck // the caller adds context
	}
	request.URL.RawQuery = encodeQuery(q.query)
	maps.Copy(request.Header, q.header)
	if len(q.document) > 0 {
		sum := md5.Sum(q.document) //nolint:gosec // S3 requires this checksum
		request.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	if q.length > 0 {
		request.Body, request.GetBody, request.ContentLength = io.NopCloser(q.stream), nil, q.length
		err = c.key.sign(request, "UNSIGNED-PAYLOAD")
		if c.mayOverride { // after a refusal, net/http leaves the stream unread only if it closes the connection
			request.Header.Set("Expect", "100-continue")
			request.Close = true
		}
	} else {
		err = c.key.Sign(request, sha256.Sum256(q.document))
	}
	if err != nil {
		return nil, err
	}
	response, err := c.store.http.Do(request)
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err //nolint:wrapcheck // the caller adds context
	}
	defer response.Body.Close()
	return nil, refusalOf(response)
}

// encodeQuery avoids + for a space, which the gateway does not decode everywhere.
func encodeQuery(values url.Values) string { return strings.ReplaceAll(values.Encode(), "+", "%20") }

// maxDocument is far more than a page of a listing needs.
const maxDocument = 16 << 20

// send passes the body of the response to read, which may be nil.
func (c Client) send(ctx context.Context, q call, read func(body []byte, header http.Header) error) error {
	response, err := c.open(ctx, q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocument))
	if err != nil || read == nil {
		return err //nolint:wrapcheck // the caller adds context
	}
	return read(body, response.Header)
}

func into(value any) func([]byte, http.Header) error {
	return func(body []byte, _ http.Header) error { return xml.Unmarshal(body, value) } //nolint:wrapcheck // the caller adds context
}

func refusalOf(response *http.Response) error {
	var said struct{ Code, Message string }
	_ = xml.NewDecoder(io.LimitReader(response.Body, maxDocument)).Decode(&said) // without a body, the status is the message
	class := cmp.Or(map[string]error{"QuotaExceeded": fault.Exhausted, "NoSuchBucket": fault.Aborted}[said.Code], map[int]error{
		http.StatusConflict: fault.Exists, http.StatusForbidden: fault.Denied, http.StatusBadRequest: fault.Invalid,
		http.StatusNotFound: fault.NotFound, http.StatusPreconditionFailed: fault.Precondition,
	}[response.StatusCode], fault.Unavailable)
	return fault.New(class, "the gateway has refused the request: %s", cmp.Or(strings.TrimSpace(said.Code+" "+said.Message), response.Status))
}

func (c Client) wrapError(verb, object string, err error) error {
	return c.store.wrapError(fmt.Sprintf("%s object %q of bucket %s", verb, object, c.Bucket), err)
}
