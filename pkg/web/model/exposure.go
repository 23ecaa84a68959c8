package model

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

var pathPattern = regexp.MustCompile(`^(/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*/$`)

// ParseExposure parses the URL under which browsers reach the page, and the addresses of trusted reverse proxies. The URL's path ends in a
// slash. The URL is nil if its text is empty.
func ParseExposure(publicURL string, proxies []string) (public *url.URL, trusted []netip.Prefix, err error) {
	if publicURL != "" {
		public, err = url.Parse(strings.TrimSuffix(publicURL, "/") + "/")
		if err != nil || public.Scheme != "http" && public.Scheme != "https" || public.Hostname() == "" || public.User != nil ||
			public.RawQuery+public.Fragment != "" || !pathPattern.MatchString(public.Path) {
			return nil, nil, fault.New(fault.Invalid, "%q is not the URL of a page: want https://HOST[:PORT]/[PATH/]", publicURL)
		}
		address, err := netip.ParseAddr(public.Hostname())
		if public.Scheme == "http" && public.Hostname() != "localhost" && (err != nil || !address.IsLoopback()) {
			return nil, nil, fault.New(fault.Invalid, "%s would send logins over the network unencrypted: use https", publicURL)
		}
	}
	for _, text := range proxies {
		prefix, err := netip.ParsePrefix(text)
		if address, addressErr := netip.ParseAddr(text); addressErr == nil {
			prefix, err = netip.PrefixFrom(address, address.BitLen()), nil
		}
		if err != nil {
			return nil, nil, fault.New(fault.Invalid, "%q is not the address of a proxy: want an IP address, or a range such as 10.0.0.0/8", text)
		}
		trusted = append(trusted, prefix)
	}
	return public, trusted, nil
}
