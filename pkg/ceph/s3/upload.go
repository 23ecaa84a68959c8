package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// S3 limits an upload to 5 GiB, or to 10,000 parts.
const maxUpload, maxParts, minPart = 5 << 30, 10000, 64 << 20

// Add stores an object with its metadata and tags. If the key exists, it changes nothing and returns fault.Exists.
//
// An object keeps an ETag that is the MD5 sum of its data. Any other was uploaded in parts, whose sizes are unknown.
func (c Client) Add(ctx context.Context, o Object, data io.Reader) error {
	loan := &loan{data: data}
	defer loan.end()
	data = loan
	stored, _ := url.ParseQuery(o.Headers) // it has the pairs that can be read
	header := http.Header{}
	for name, values := range stored {
		if isMetadata(name) { // a forged backup could otherwise make the object public, or copy another
			header[name] = values
		}
	}
	if o.Tags != "" {
		header.Set("X-Amz-Tagging", o.Tags)
	}
	err := c.requireAbsent(ctx, o.Key) // older gateways ignore If-None-Match for parts, and with versioning
	if err == nil && o.Size <= maxUpload && (o.Size <= minPart || !strings.Contains(o.ETag, "-")) {
		header.Set("If-None-Match", "*")
		err = c.send(ctx, call{method: http.MethodPut, object: o.Key, header: header, stream: data, length: o.Size}, nil)
	} else if err == nil {
		err = c.addInParts(ctx, o, header, data)
	}
	if errors.Is(err, fault.Precondition) {
		err = fault.As(fault.Exists, err)
	}
	return c.wrapError("write", o.Key, err)
}

func (c Client) requireAbsent(ctx context.Context, key string) error {
	switch err := c.send(ctx, call{method: http.MethodHead, object: key}, nil); {
	case err == nil:
		return fault.New(fault.Exists, "it exists")
	case errors.Is(err, fault.NotFound):
		return nil
	default:
		return err
	}
}

func (c Client) addInParts(ctx context.Context, o Object, header http.Header, data io.Reader) (err error) {
	var upload struct {
		ID string `xml:"UploadId"`
	}
	start := call{method: http.MethodPost, object: o.Key, header: header, query: url.Values{"uploads": {""}}}
	if err := c.send(ctx, start, func(body []byte, header http.Header) error {
		return into(&upload)(keyElement.ReplaceAll(body, nil), header)
	}); err != nil {
		return err
	}
	query := url.Values{"uploadId": {upload.ID}}
	defer func() {
		if err != nil {
			ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
			defer cancel()
			_ = c.send(ending, call{method: http.MethodDelete, object: o.Key, query: query}, nil) // the parts otherwise only take space
		}
	}()
	type part struct {
		PartNumber int
		ETag       string
	}
	var list struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Parts   []part   `xml:"Part"`
	}
	for left, size := o.Size, max(minPart, o.Size/maxParts+1); left > 0; left -= size {
		number := len(list.Parts) + 1
		if err := c.send(ctx, call{
			method: http.MethodPut, object: o.Key, query: url.Values{"uploadId": {upload.ID}, "partNumber": {strconv.Itoa(number)}},
			stream: io.LimitReader(data, size), length: min(left, size),
		}, func(_ []byte, header http.Header) error {
			list.Parts = append(list.Parts, part{number, header.Get("ETag")})
			return nil
		}); err != nil {
			return err
		}
	}
	if err := c.requireAbsent(ctx, o.Key); err != nil {
		return err
	}
	document, _ := xml.Marshal(list) // it has only numbers and strings
	end := call{method: http.MethodPost, object: o.Key, query: query, header: http.Header{"If-None-Match": {"*"}}, document: document}
	return c.send(ctx, end, nil)
}

// loan takes a reader back from the HTTP client, which may still be reading after an early refusal.
type loan struct {
	mu   sync.Mutex
	data io.Reader
}

func (l *loan) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.data.Read(p) //nolint:wrapcheck // io.EOF must stay itself
}

func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.data = http.NoBody
}
