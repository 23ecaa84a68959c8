package backup

import (
	"cmp"
	"net/url"
	"strings"
)

// Endpoint is the server of a repository in S3.
type Endpoint struct {
	Host string `json:"host"`
	Port string `json:"port"`
}

// S3Endpoint returns the server in a repository's location, so that the caller can tell whether that is the cluster's own gateway. It is
// zero for other kinds of storage.
func S3Endpoint(location string) Endpoint {
	address, isS3 := strings.CutPrefix(location, "s3:")
	if !strings.HasPrefix(address, "http://") && !strings.HasPrefix(address, "https://") {
		address = "https://" + strings.TrimPrefix(address, "//")
	}
	u, err := url.Parse(address)
	if !isS3 || err != nil {
		return Endpoint{}
	}
	return Endpoint{Host: strings.ToLower(u.Hostname()), Port: cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])}
}
