package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// Images imports disks into RBD images and exports them.
type Images interface {
	Look(ctx context.Context, name volumeapi.ImageName) (volumeapi.ImageLook, error)
	// Import and Export start a session, and End closes it. End does not discard an unfinished transfer.
	Import(ctx context.Context, r volumeapi.ImportRequest) (volumeapi.ImportSession, error)
	Export(ctx context.Context, r volumeapi.ExportRequest) (volumeapi.ExportSession, error)
	End(session string) error
	// Write and Read move at most volumeapi.ImageChunkLimit bytes; sum is their SHA-256 in hex.
	Write(ctx context.Context, session string, offset int64, data []byte, sum string) error
	Read(ctx context.Context, session string, offset int64, length int) (data []byte, sum string, err error)
	Extents(ctx context.Context, session string, offset, length int64) ([]volumeapi.ImageExtent, error)
	Keep(ctx context.Context, r volumeapi.KeepRequest) error
	Compare(ctx context.Context, r volumeapi.CompareRequest) error
	Finish(ctx context.Context, session string) (volumeapi.ImageFinished, error)
}

// SetImages enables imports and exports.
func (s *Server) SetImages(images Images) { s.images = images }

func (s *Server) routeImages(mux *http.ServeMux) {
	mux.HandleFunc("POST "+volumeapi.PathImageLook, jsonrpc.HandleRequest(s.log, bodyLimit, jsonHandler(s.images.Look)))
	mux.HandleFunc("POST "+volumeapi.PathImport, s.session(func(ctx context.Context, r *http.Request) (any, string, error) {
		response, err := jsonHandler(s.images.Import)(r.WithContext(ctx))
		return response, response.Session, err
	}, func(f *jsonrpc.Failure) any { return volumeapi.ImportSession{Failure: f} }))
	mux.HandleFunc("POST "+volumeapi.PathExport, s.session(func(ctx context.Context, r *http.Request) (any, string, error) {
		response, err := jsonHandler(s.images.Export)(r.WithContext(ctx))
		return response, response.Session, err
	}, func(f *jsonrpc.Failure) any { return volumeapi.ExportSession{Failure: f} }))
	mux.HandleFunc("PUT "+volumeapi.PathImageData, jsonrpc.HandleRequest(s.log, bodyLimit, s.writeImage))
	mux.HandleFunc("GET "+volumeapi.PathImageData, s.readImage)
	mux.HandleFunc("GET "+volumeapi.PathExtents, jsonrpc.HandleRequest(s.log, bodyLimit, s.extents))
	mux.HandleFunc("POST "+volumeapi.PathImageKeep,
		jsonrpc.HandleRequest(s.log, bodyLimit, jsonHandler(func(ctx context.Context, r volumeapi.KeepRequest) (struct{}, error) {
			return struct{}{}, s.images.Keep(ctx, r)
		})))
	mux.HandleFunc("POST "+volumeapi.PathCompare,
		jsonrpc.HandleRequest(s.log, bodyLimit, jsonHandler(func(ctx context.Context, r volumeapi.CompareRequest) (struct{}, error) {
			return struct{}{}, s.images.Compare(ctx, r)
		})))
	mux.HandleFunc("POST "+volumeapi.PathImageFinish,
		jsonrpc.HandleRequest(s.log, bodyLimit, jsonHandler(func(ctx context.Context, r volumeapi.SessionRequest) (volumeapi.ImageFinished,
			error) {
			return s.images.Finish(ctx, r.Session)
		})))
}

// jsonHandler adapts fn to a handler that decodes the request's body.
func jsonHandler[Q, A any](fn func(context.Context, Q) (A, error)) func(*http.Request) (A, error) {
	return func(r *http.Request) (A, error) {
		request, err := read[Q](r)
		if err != nil {
			var none A
			return none, err
		}
		return fn(r.Context(), request)
	}
}

// session handles a request that opens a session. It responds with one line of JSON, and closes the session when the caller disconnects.
func (s *Server) session(
	begin func(context.Context, *http.Request) (response any, id string, err error), failed func(*jsonrpc.Failure) any,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		r.Body = http.MaxBytesReader(w, r.Body, bodyLimit)
		response, id, err := begin(ctx, r)
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a disconnect only after the body has been read
		if err != nil {
			s.log.Warn("admin call failed", "method", r.URL.Path, logging.KeyError, err)
			failure := jsonrpc.FailureOf(err)
			response = failed(&failure)
		} else {
			defer func() {
				if err := s.images.End(id); err != nil {
					s.log.Warn("cannot close the image", logging.KeyError, err)
				}
			}()
		}
		w.Header().Set("Content-Type", "application/json")
		if json.NewEncoder(w).Encode(response) != nil || http.NewResponseController(w).Flush() != nil || err != nil {
			return
		}
		<-ctx.Done()
	}
}

// parseRange parses the offset and the length of a query.
func parseRange(q url.Values) (offset, length int64, err error) {
	offset, err = strconv.ParseInt(q.Get("offset"), 10, 64)
	if err == nil && q.Has("length") {
		length, err = strconv.ParseInt(q.Get("length"), 10, 64)
	}
	if err != nil {
		err = fault.New(fault.Invalid, "invalid offset or length: %w", err)
	}
	return offset, length, err
}

func (s *Server) writeImage(r *http.Request) (struct{}, error) {
	q := r.URL.Query()
	offset, _, err := parseRange(q)
	if err != nil {
		return struct{}{}, err
	}
	if r.ContentLength < 0 || r.ContentLength > volumeapi.ImageChunkLimit {
		return struct{}{}, fault.New(fault.Invalid, "an uploaded image chunk must have a Content-Length of at most %d bytes",
			volumeapi.ImageChunkLimit)
	}
	data := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, data); err != nil {
		return struct{}{}, fault.New(fault.Aborted, "the chunk is truncated: %w", err)
	}
	return struct{}{}, s.images.Write(r.Context(), q.Get("session"), offset, data, r.Header.Get(volumeapi.HeaderSum))
}

func (s *Server) readImage(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	offset, length, err := parseRange(q)
	if err == nil && length > volumeapi.ImageChunkLimit {
		err = fault.New(fault.Invalid, "a single read is limited to %d bytes", volumeapi.ImageChunkLimit)
	}
	var data []byte
	var sum string
	if err == nil {
		data, sum, err = s.images.Read(r.Context(), q.Get("session"), offset, int(length))
	}
	if err != nil {
		jsonrpc.HandleRequest(s.log, bodyLimit, func(*http.Request) (struct{}, error) { return struct{}{}, err })(w, r)
		return
	}
	w.Header().Set(volumeapi.HeaderSum, sum)
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := w.Write(data); err != nil { //nolint:gosec // G705: raw disk data, sent to a program over a private socket
		s.log.Debug("admin call was cancelled", "method", r.URL.Path, logging.KeyError, err)
	}
}

func (s *Server) extents(r *http.Request) ([]volumeapi.ImageExtent, error) {
	offset, length, err := parseRange(r.URL.Query())
	if err != nil {
		return nil, err
	}
	return s.images.Extents(r.Context(), r.URL.Query().Get("session"), offset, length)
}
