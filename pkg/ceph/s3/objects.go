package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Object is the current version of an object.
type Object struct {
	Key      string    `json:"key"`
	ETag     string    `json:"etag"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified" xml:"LastModified"`
	// Headers has the content type and the other metadata. Both fields are encoded like a URL's query, because a header need not be
	// UTF-8. A listing lacks them.
	Headers string `json:"headers,omitempty"`
	Tags    string `json:"tags,omitempty"`
}

// These match the keys that the gateway does not encode. XML cannot represent all of their characters.
var (
	markers    = regexp.MustCompile(`<(Next)?(Key)?Marker>[^<]*</(Next)?(Key)?Marker>`)
	keyElement = regexp.MustCompile(`<Key>[^<]*</Key>`)
)

// List passes on all objects in the order of their keys.
func (c Client) List(ctx context.Context, each func(Object)) error {
	query := url.Values{"encoding-type": {"url"}}
	for {
		var page struct {
			IsTruncated bool
			Contents    []Object
		}
		err := c.send(ctx, call{method: http.MethodGet, query: query}, func(body []byte, header http.Header) error {
			return into(&page)(markers.ReplaceAll(body, nil), header)
		})
		if err == nil && page.IsTruncated && len(page.Contents) == 0 {
			err = fault.New(fault.Unavailable, "the gateway has returned an incomplete listing")
		}
		for _, o := range page.Contents {
			if err == nil {
				o.Key, err = url.QueryUnescape(o.Key)
				query.Set("marker", o.Key)
				each(o)
			}
		}
		if err != nil || !page.IsTruncated {
			return c.store.wrapError("list the objects of bucket "+c.Bucket, err)
		}
	}
}

// isMetadata reports whether S3 stores a header with an object, and returns it unchanged.
func isMetadata(name string) bool {
	return strings.HasPrefix(name, "X-Amz-Meta-") || slices.Contains([]string{
		"Content-Type", "Content-Encoding", "Content-Disposition", "Content-Language", "Cache-Control", "Expires",
		"X-Amz-Website-Redirect-Location",
	}, name)
}

// tagSet is the document with an object's tags.
type tagSet struct {
	XMLName xml.Name `xml:"Tagging"`
	Tags    []tag    `xml:"TagSet>Tag"`
}

type tag struct{ Key, Value string }

func (c Client) describe(ctx context.Context, key string, response *http.Response) (Object, error) {
	o := Object{Key: key, ETag: response.Header.Get("ETag"), Size: response.ContentLength}
	o.Modified, _ = http.ParseTime(response.Header.Get("Last-Modified")) // nothing depends on it
	headers, tags := url.Values{}, url.Values{}
	for name, values := range response.Header {
		if isMetadata(name) {
			headers[name] = values
		}
	}
	var set tagSet
	var err error
	if count := response.Header.Get("X-Amz-Tagging-Count"); count != "" && count != "0" {
		query := url.Values{"tagging": {""}}
		if version := response.Header.Get("X-Amz-Version-Id"); version != "" {
			query.Set("versionId", version)
		}
		err = c.send(ctx, call{method: http.MethodGet, object: key, query: query}, into(&set))
	}
	if errors.Is(err, fault.NotFound) { // the object was just replaced or deleted, but the response has all of this version
		err = nil
	}
	for _, t := range set.Tags {
		tags.Add(t.Key, t.Value)
	}
	o.Headers, o.Tags = encodeQuery(headers), encodeQuery(tags)
	return o, err
}

// Head describes an object. Like Get, it returns fault.NotFound if there is none.
func (c Client) Head(ctx context.Context, key string) (Object, error) {
	o, body, err := c.read(ctx, http.MethodHead, key)
	if err == nil {
		_ = body.Close() // it is empty
	}
	return o, err
}

// Get opens an object. The reader returns the bytes of that one version, or fails; with fault.Precondition or fault.NotFound if the
// connection broke, and the object has been replaced or deleted.
func (c Client) Get(ctx context.Context, key string) (Object, io.ReadCloser, error) {
	o, body, err := c.read(ctx, http.MethodGet, key)
	if err != nil {
		return o, nil, err
	}
	return o, &download{body: body, reopen: func(offset int64) (io.ReadCloser, error) {
		header := http.Header{"If-Match": {o.ETag}, "Range": {fmt.Sprintf("bytes=%d-", offset)}}
		response, err := c.open(ctx, call{method: http.MethodGet, object: key, header: header})
		if err != nil {
			return nil, c.wrapError("read", key, err)
		}
		return response.Body, nil
	}}, nil
}

func (c Client) read(ctx context.Context, method, key string) (Object, io.ReadCloser, error) {
	response, err := c.open(ctx, call{method: method, object: key})
	if err != nil {
		return Object{}, nil, c.wrapError("read", key, err)
	}
	o, err := c.describe(ctx, key, response)
	if err != nil {
		return o, nil, errors.Join(c.wrapError("read the tags of", key, err), response.Body.Close())
	}
	return o, response.Body, nil
}

// download continues after a broken connection. The gateway closes one whose reader pauses for a minute, as it does for a slow target.
type download struct {
	body           io.ReadCloser
	reopen         func(offset int64) (io.ReadCloser, error)
	offset, opened int64
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	d.offset += int64(n)
	if err == nil || errors.Is(err, io.EOF) || d.offset == d.opened {
		return n, err //nolint:wrapcheck // io.EOF must stay itself
	}
	next, err := d.reopen(d.offset)
	if err == nil {
		_ = d.body.Close() // it has failed
		d.body, d.opened = next, d.offset
	}
	return n, err
}

func (d *download) Close() error { return d.body.Close() } //nolint:wrapcheck // the caller adds context
