package model

import (
	"context"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// Attachment describes a download. Size is -1 if it is unknown.
type Attachment struct {
	Name   string
	Size   int64
	Origin string // describes the content for the event; it is not sent
}

// stallLimit is how long a download may make no progress. It keeps a snapshot mounted, or a target open.
const stallLimit = time.Minute

// ServeDownload sends a download that no browser renders. It returns an error only if it has sent nothing. After a later error it calls
// failed, and aborts the connection, so that the receiver does not take the file for complete.
func ServeDownload(w http.ResponseWriter, r *http.Request, from Reader, q Query, failed func(error)) error {
	out := &download{to: w}
	err := from.Download(r.Context(), q, func(a Attachment) io.Writer {
		out.Attachment = a
		return out
	})
	if err == nil {
		_, err = out.Write(nil) // an empty file needs headers too
	}
	if err != nil && out.started {
		failed(err)
		panic(http.ErrAbortHandler)
	}
	return err
}

type download struct {
	Attachment
	to      http.ResponseWriter
	started bool
}

func (d *download) Write(p []byte) (int, error) {
	if h := d.to.Header(); !d.started {
		h.Set("Content-Type", "application/octet-stream")
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.Name}))
		h.Set("Content-Security-Policy", "default-src 'none'; sandbox allow-downloads")
		h.Set("X-Accel-Buffering", "no")
		d.started = true
		if d.Size >= 0 {
			h.Set("Content-Length", strconv.FormatInt(d.Size, 10))
		}
	}
	control := http.NewResponseController(d.to)
	_ = control.SetWriteDeadline(time.Now().Add(stallLimit)) // a test's recorder does not support deadlines
	defer func() { _ = control.SetWriteDeadline(time.Time{}) }()
	return d.to.Write(p)
}

func handleDownload(from Reader) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, err := jsonrpc.ReadRequest[Query](w, r)
		if err == nil {
			err = ServeDownload(w, r, from, q, func(error) {}) // the backend records the failure
		}
		if err != nil {
			jsonrpc.Respond(w, nil, err)
		}
	}
}

// Download implements Reader.
func (c Client) Download(ctx context.Context, q Query, start func(Attachment) io.Writer) error {
	response, err := c.Open(ctx, http.MethodPost, PathDownload, q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, parameters, err := mime.ParseMediaType(response.Header.Get("Content-Disposition"))
	if err == nil {
		_, err = io.Copy(start(Attachment{Name: parameters["filename"], Size: response.ContentLength}), response.Body)
	}
	return err
}
