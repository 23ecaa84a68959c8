package gateway

import (
	"net"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
)

// remoteEndpoint returns the URL for other machines if the gateway listens on all addresses and has a certificate from the cluster's CA.
// Otherwise it returns "", because the endpoint method already returns the right URL.
func (s Settings) remoteEndpoint() string {
	host, port, _ := net.SplitHostPort(s.Listen)
	listen := net.ParseIP(host)
	if !s.ownCertificate() || !listen.IsUnspecified() {
		return ""
	}
	names, addresses, err := hostNames(s.Listen) // the certificate is valid for these names and addresses
	if err != nil {
		return ""
	}
	host = names[len(names)-1]
	if ip := bestAddress(listen, addresses, defaultRouteAddresses()); ip != nil {
		host = ip.String()
	}
	return "https://" + net.JoinHostPort(host, port)
}

// bestAddress returns the address that other machines are most likely to reach, or nil if there is none. Container and VM bridges have
// addresses too, so the addresses in the preferred list are tried first.
func bestAddress(listen net.IP, addresses, preferred []net.IP) net.IP {
	for _, ip := range slices.Concat(preferred, addresses) {
		if ip.IsGlobalUnicast() && (ip.To4() != nil || listen.To4() == nil) {
			return ip
		}
	}
	return nil
}

// defaultRouteAddresses returns the addresses of the interfaces that have a default route for IPv4; none if they cannot be read.
func defaultRouteAddresses() (list []net.IP) {
	for _, index := range listen.DefaultInterfaces() {
		link, err := net.InterfaceByIndex(index)
		if err != nil {
			continue
		}
		addresses, _ := link.Addrs()
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok {
				list = append(list, n.IP)
			}
		}
	}
	return list
}
