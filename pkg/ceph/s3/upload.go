package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// S3 limits an upload to 5 GiB, or to 10,000 parts.
const maxUpload, maxParts, minPart = 5 << 30, 10000, 64 << 20

// Add stores an object with its metadata and tags. If the key exists, it changes nothing and returns fault.Exists.
//
// An object keeps an ETag that is the MD5 sum of its data. Any other was uploaded in parts, whose sizes are unknown.
func (c Client) Add(ctx context.Context, o Object, data io.Reader) error {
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
	condition, err := c.requireAbsent(ctx, o.Key) // older gateways ignore If-None-Match for parts, and with versioning
	if err != nil {
		return c.wrapError("write", o.Key, err)
	}
	if o.Size <= maxUpload && (o.Size <= minPart || !strings.Contains(o.ETag, "-")) {
		maps.Copy(header, condition)
		err = c.send(ctx, call{method: http.MethodPut, object: o.Key, header: header, stream: data, length: o.Size}, nil)
	} else {
		err = c.addInParts(ctx, o, header, data)
	}
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Exists) { // a refusal does not prove that the object exists
		refusal := err
		if _, err = c.requireAbsent(ctx, o.Key); err == nil {
			err = fault.New(fault.Aborted, "%v, although the key does not exist: repeat the restore", refusal)
		}
	}
	return c.wrapError("write", o.Key, err)
}

// requireAbsent returns the header that makes a write fail if the object appears meanwhile. A bucket with versions gets none: the gateway
// may take a delete marker for an object, and the response of Ceph 16 to HEAD does not reveal the marker.
func (c Client) requireAbsent(ctx context.Context, key string) (condition http.Header, _ error) {
	if err := c.send(ctx, call{method: http.MethodHead, object: key}, nil); !errors.Is(err, fault.NotFound) {
		return nil, cmp.Or(err, fault.New(fault.Exists, "it exists"))
	}
	versioning, isKnown := c.store.versioning.Load(c.Bucket)
	if !isKnown {
		var err error
		if versioning, err = c.Setting(ctx, Versioning); err != nil {
			return nil, err
		}
		c.store.versioning.Store(c.Bucket, versioning)
	}
	if versioning != "" {
		return http.Header{}, nil
	}
	return http.Header{"If-None-Match": {"*"}}, nil
}

func (c Client) addInParts(ctx context.Context, o Object, header http.Header, data io.Reader) (err error) {
	started, err := c.startUpload(ctx, o.Key, header)
	if err != nil {
		return err
	}
	label, err := c.startUpload(ctx, labelPrefix+started.ID, nil)
	defer func() {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if err == nil || c.abort(ending, started) == nil {
			_ = c.abort(ending, label) // AbortLeftUploads finds what remains
		}
	}()
	if err != nil {
		return err
	}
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
			method: http.MethodPut, object: o.Key, query: url.Values{"uploadId": {started.ID}, "partNumber": {strconv.Itoa(number)}},
			stream: io.LimitReader(data, size), length: min(left, size),
		}, func(_ []byte, header http.Header) error {
			list.Parts = append(list.Parts, part{number, header.Get("ETag")})
			return nil
		}); err != nil {
			return err
		}
	}
	condition, err := c.requireAbsent(ctx, o.Key)
	if err != nil {
		return err
	}
	document, _ := xml.Marshal(list) // it has only numbers and strings
	end := call{method: http.MethodPost, object: o.Key, query: url.Values{"uploadId": {started.ID}}, header: condition, document: document}
	return c.send(ctx, end, nil)
}

// upload is an unfinished multipart upload.
type upload struct {
	Key string
	ID  string `xml:"UploadId"`
}

// labelPrefix, followed by the ID of an upload, is the key of an empty upload that labels the first as one of Add. S3 shows neither the
// metadata of an upload, nor which program has started it. The label needs no state elsewhere, and is never an object.
const labelPrefix = ".holdfast-restore/"

func (c Client) startUpload(ctx context.Context, key string, header http.Header) (upload, error) {
	started := upload{Key: key}
	start := call{method: http.MethodPost, object: key, header: header, query: url.Values{"uploads": {""}}}
	err := c.send(ctx, start, func(body []byte, header http.Header) error {
		return into(&started)(keyElement.ReplaceAll(body, nil), header)
	})
	return started, err
}

// abort does nothing for an upload that does not exist.
func (c Client) abort(ctx context.Context, u upload) error {
	if u.ID == "" { // without an ID, the request would delete the object
		return nil
	}
	err := c.send(ctx, call{method: http.MethodDelete, object: u.Key, query: url.Values{"uploadId": {u.ID}}}, nil)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// AbortLeftUploads frees the parts that killed calls of Add have left, and touches no other upload. No Add may run meanwhile.
func (c Client) AbortLeftUploads(ctx context.Context) error {
	all, err := c.listUploads(ctx)
	for _, label := range all {
		id, isLabel := strings.CutPrefix(label.Key, labelPrefix)
		if !isLabel || err != nil {
			continue
		}
		if i := slices.IndexFunc(all, func(u upload) bool { return u.ID == id }); i >= 0 {
			err = c.abort(ctx, all[i])
		}
		if err == nil {
			err = c.abort(ctx, label)
		}
	}
	return c.store.wrapError("abort the uploads of an interrupted restore in bucket "+c.Bucket, err)
}

func (c Client) listUploads(ctx context.Context) (all []upload, err error) {
	query := url.Values{"uploads": {""}, "encoding-type": {"url"}}
	for {
		var page struct {
			IsTruncated bool
			Uploads     []upload `xml:"Upload"`
		}
		err := c.send(ctx, call{method: http.MethodGet, query: query}, func(body []byte, header http.Header) error {
			return into(&page)(markers.ReplaceAll(body, nil), header)
		})
		for _, u := range page.Uploads {
			if err == nil {
				u.Key, err = url.QueryUnescape(u.Key)
				all = append(all, u)
				query.Set("key-marker", u.Key)
				query.Set("upload-id-marker", u.ID)
			}
		}
		if err != nil || !page.IsTruncated || len(page.Uploads) == 0 {
			return all, err
		}
	}
}
