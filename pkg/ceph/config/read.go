package config

import (
	"fmt"
	"os"
	"regexp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

var (
	fsidLine = regexp.MustCompile(`(?m)^\s*fsid\s*=\s*([0-9a-f-]{36})\s*$`)
	hostLine = regexp.MustCompile(`(?m)^\s*mon[ _]host\s*=\s*(\S.*?)\s*$`)
)

// FSID reads the cluster's ID from its ceph.conf. It returns "" if there is none.
func (p Paths) FSID() string {
	conf, err := os.ReadFile(p.Conf())
	if err != nil {
		return ""
	}
	if m := fsidLine.FindSubmatch(conf); m != nil {
		return string(m[1])
	}
	return ""
}

// MonHost reads the monitors' addresses from the cluster's ceph.conf, in the format of the "mon host" option. It returns fault.NotFound if
// there is no cluster.
func (p Paths) MonHost() (string, error) {
	conf, err := os.ReadFile(p.Conf())
	if os.IsNotExist(err) {
		return "", fault.New(fault.NotFound, "there is no cluster in %s: %s is missing", p.Dir, p.Conf())
	}
	if err != nil {
		return "", fmt.Errorf("read the cluster's configuration: %w", err)
	}
	m := hostLine.FindSubmatch(conf)
	if m == nil {
		return "", fault.New(fault.Invalid, "%s lists no monitors", p.Conf())
	}
	return string(m[1]), nil
}
