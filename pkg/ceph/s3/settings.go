package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Setting names a document that configures a bucket.
type Setting string

// The settings, as S3's URLs name them.
const (
	Policy            Setting = "policy"
	CORS              Setting = "cors"
	Lifecycle         Setting = "lifecycle"
	Versioning        Setting = "versioning"
	BucketTags        Setting = "tagging"
	ObjectLock        Setting = "object-lock"
	PublicAccessBlock Setting = "publicAccessBlock"
	Encryption        Setting = "encryption"
)

// Setting returns a document, or "" if the bucket has none.
func (c Client) Setting(ctx context.Context, name Setting) (document string, err error) {
	// The gateway returns an empty document for some settings. One that knows no default encryption lists the bucket instead.
	proof := map[Setting]string{Versioning: "<Status>", PublicAccessBlock: ">true<", Encryption: "<SSEAlgorithm>"}[name]
	err = c.send(ctx, call{method: http.MethodGet, query: url.Values{string(name): {""}}}, func(body []byte, _ http.Header) error {
		if strings.Contains(string(body), proof) {
			document = string(body)
		}
		return nil
	})
	if name == PublicAccessBlock && document != "" {
		document = normalizeBlock(document)
	}
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	return document, c.store.wrapError("read the "+string(name)+" settings of bucket "+c.Bucket, err)
}

// normalizeBlock returns a public access block in the form that all gateways accept. Ceph 16 refuses the one that it returns.
func normalizeBlock(document string) string {
	var flags []string
	for _, name := range []string{"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"} {
		flags = append(flags, fmt.Sprintf("<%[1]s>%[2]t</%[1]s>", name, strings.Contains(document, "<"+name+">true<")))
	}
	return "<PublicAccessBlockConfiguration>" + strings.Join(flags, "") + "</PublicAccessBlockConfiguration>"
}

// SetSetting stores a document.
func (c Client) SetSetting(ctx context.Context, name Setting, document string) error {
	err := c.send(ctx, call{method: http.MethodPut, query: url.Values{string(name): {""}}, document: []byte(document)}, nil)
	return c.store.wrapError("change the "+string(name)+" settings of bucket "+c.Bucket, err)
}
