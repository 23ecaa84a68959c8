package volumeapi

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// idleImages is the number of idle connections that a transfer keeps for reuse.
const idleImages = 16

// NewImagesClient returns a client that reuses its connections, for transfers. The caller must close its sessions.
func NewImagesClient(socket string) *Client {
	transport := jsonrpc.UnixTransport(socket)
	transport.MaxIdleConnsPerHost, transport.WriteBufferSize, transport.ReadBufferSize = idleImages, 64<<10, 64<<10
	c := NewClient(socket)
	c.rpc.HTTP.Transport = transport
	return c
}

// Look looks up an image by name and describes it.
func (c *Client) Look(ctx context.Context, name ImageName) (ImageLook, error) {
	return c.rpc.Call[ImageLook](ctx, http.MethodPost, PathImageLook, name)
}

// Session represents an image that the CSI services hold open for the caller.
type Session struct {
	client *Client
	id     string
	cancel context.CancelFunc
	body   io.Closer
}

// Import opens a session that fills an image. The caller must close it.
func (c *Client) Import(ctx context.Context, r ImportRequest) (*Session, ImageMark, error) {
	var response ImportSession
	s, err := c.startSession(ctx, PathImport, r, &response)
	if err != nil {
		return nil, ImageMark{}, err
	}
	if response.Failure != nil {
		return nil, ImageMark{}, errors.Join(response.Failure.Err(), s.Close())
	}
	s.id = response.Session
	return s, response.Mark, nil
}

// Export opens a session that reads an image, and returns the image's size and identity. The caller must close the session.
func (c *Client) Export(ctx context.Context, r ExportRequest) (*Session, ExportSession, error) {
	var response ExportSession
	s, err := c.startSession(ctx, PathExport, r, &response)
	if err != nil {
		return nil, response, err
	}
	if response.Failure != nil {
		return nil, response, errors.Join(response.Failure.Err(), s.Close())
	}
	s.id = response.Session
	return s, response, nil
}

// startSession reads the first line of a session's response, and leaves the connection open.
func (c *Client) startSession(ctx context.Context, path string, request, reply any) (*Session, error) {
	held, cancel := context.WithCancel(ctx)
	response, err := c.rpc.Open(held, http.MethodPost, path, request) //nolint:bodyclose // the session closes it
	if err != nil {
		cancel()
		return nil, err
	}
	s := &Session{client: c, cancel: cancel, body: response.Body}
	line, err := bufio.NewReader(response.Body).ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, reply)
	}
	if err != nil {
		return nil, errors.Join(fault.New(fault.Unavailable, "the CSI services cannot start an image import or export: %w", err), s.Close())
	}
	return s, nil
}

// Close closes the session. An unfinished transfer is left as it is.
func (s *Session) Close() error {
	s.cancel()
	err := s.body.Close()
	s.client.rpc.HTTP.CloseIdleConnections()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

func (s *Session) data(offset int64, length int) string {
	return fmt.Sprintf("%s?session=%s&offset=%d&length=%d", PathImageData, s.id, offset, length)
}

// Write puts a chunk into the image; sum is its SHA-256.
func (s *Session) Write(ctx context.Context, offset int64, data []byte, sum [sha256.Size]byte) error {
	chunk := jsonrpc.Raw{Data: data, Header: http.Header{}}
	chunk.Header.Set(HeaderSum, hex.EncodeToString(sum[:]))
	_, err := s.client.rpc.Fetch(ctx, http.MethodPut, s.data(offset, len(data)), chunk)
	return err
}

// Read fills p from the image. A checksum mismatch returns fault.Aborted.
func (s *Session) Read(ctx context.Context, p []byte, offset int64) error {
	response, err := s.client.rpc.Open(ctx, http.MethodGet, s.data(offset, len(p)), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.ReadFull(response.Body, p); err != nil {
		return fault.New(fault.Unavailable, "read the image: %w", err)
	}
	if sum := sha256.Sum256(p); hex.EncodeToString(sum[:]) != response.Header.Get(HeaderSum) {
		return fault.New(fault.Aborted, "the data that was received for offset %d has the wrong checksum", offset)
	}
	return nil
}

// Extents lists the allocated extents in a range of the image, in order.
func (s *Session) Extents(ctx context.Context, offset, length int64) ([]ImageExtent, error) {
	return s.client.rpc.Call[[]ImageExtent](ctx, http.MethodGet, fmt.Sprintf("%s?session=%s&offset=%d&length=%d",
		PathExtents, s.id, offset, length), nil)
}

// Keep stores the progress of the session.
func (s *Session) Keep(ctx context.Context, m ImageMark) error {
	return s.client.rpc.Post(ctx, PathImageKeep, KeepRequest{s.id, m})
}

// Compare reads a range of the image back and verifies it.
func (s *Session) Compare(ctx context.Context, from, to int64, chunks []ImageChunk) error {
	return s.client.rpc.Post(ctx, PathCompare, CompareRequest{s.id, from, to, chunks})
}

// Finish renames a completely imported image, or removes the snapshot that an export took.
func (s *Session) Finish(ctx context.Context) (ImageFinished, error) {
	return s.client.rpc.Call[ImageFinished](ctx, http.MethodPost, PathImageFinish, SessionRequest{s.id})
}
