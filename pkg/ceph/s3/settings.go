package s3

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Setting names a document that configures a bucket.
type Setting string

// The settings, as S3's URLs name them.
const (
	Policy     Setting = "policy"
	CORS       Setting = "cors"
	Lifecycle  Setting = "lifecycle"
	Versioning Setting = "versioning"
	BucketTags Setting = "tagging"
	ObjectLock Setting = "object-lock"
)

// Setting returns a document, or "" if the bucket has none.
func (c Client) Setting(ctx context.Context, name Setting) (document string, err error) {
	err = c.send(ctx, call{method: http.MethodGet, query: url.Values{string(name): {""}}}, func(body []byte, _ http.Header) error {
		if name != Versioning || strings.Contains(string(body), "<Status>") {
			document = string(body)
		}
		return nil
	})
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	return document, c.store.wrapError("read the "+string(name)+" settings of bucket "+c.Bucket, err)
}

// SetSetting stores a document.
func (c Client) SetSetting(ctx context.Context, name Setting, document string) error {
	err := c.send(ctx, call{method: http.MethodPut, query: url.Values{string(name): {""}}, document: []byte(document)}, nil)
	return c.store.wrapError("change the "+string(name)+" settings of bucket "+c.Bucket, err)
}
