// Package clientfile is the format of the file that `holdfast client export` writes: everything that a client needs to use a cluster.
//
// Invariant: the values of a parsed file are safe to put into ceph.conf, and no error quotes a key. Later versions must read every file
// that was exported. The package does no I/O of its own.
package clientfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"uuid"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

const (
	kind    = "holdfast-client"
	version = 1
	maxSize = 64 << 10
)

// File is the content of a client file.
type File struct {
	Name                    config.Client
	FSID                    string
	Monitors                []string // each in the form [v2:IP:PORT,v1:IP:PORT]
	ProvisionerKey, NodeKey storage.Secret
}

type encoded struct {
	Kind           string        `json:"kind"`
	Version        int           `json:"version"`
	Name           config.Client `json:"name"`
	FSID           string        `json:"fsid"`
	Monitors       []string      `json:"monitors"`
	ProvisionerKey string        `json:"provisioner_key"`
	NodeKey        string        `json:"node_key"`
}

// Encode returns the file's bytes, which include the keys.
func (f File) Encode() []byte {
	e := encoded{kind, version, f.Name, f.FSID, f.Monitors, f.ProvisionerKey.Reveal(), f.NodeKey.Reveal()}
	data, _ := json.MarshalIndent(e, "", "  ") //nolint:errchkjson // strings and numbers always encode
	return append(data, '\n')
}

// Parse reads a client file, also with a byte order mark or in UTF-16. It returns fault.Invalid for any other content.
func Parse(r io.Reader) (File, error) {
	data, err := userfile.ReadAll(r, maxSize)
	if errors.Is(err, fault.Invalid) {
		return File{}, fmt.Errorf("this is not a client file, because %w", err)
	} else if err != nil {
		return File{}, fmt.Errorf("read the client file: %w", err)
	}
	data = userfile.Text(data)
	var e encoded
	err = json.Unmarshal(data, &e)
	switch {
	case e.Kind == kind && e.Version > version:
		return File{}, fault.New(fault.Invalid, "the client file was written by a newer Holdfast: upgrade Holdfast on this machine")
	case err != nil || e.Kind != kind:
		return File{}, fault.New(fault.Invalid, "%s: run `holdfast client export NAME` on the cluster's machine, and copy its file here",
			describe(data, e.Kind))
	}
	f := File{e.Name, e.FSID, e.Monitors, storage.NewSecret(e.ProvisionerKey), storage.NewSecret(e.NodeKey)}
	if err := f.check(); err != nil {
		return File{}, fault.New(fault.Invalid, "the client file is damaged, so export it again: %v", err)
	}
	return f, nil
}

// describe names what the user passed instead of a client file.
func describe(data []byte, foundKind string) string {
	switch text := bytes.TrimSpace(data); {
	case len(text) == 0:
		return "the file is empty"
	case foundKind == "holdfast-keys":
		return "this file is from `holdfast keys export`, and is not a client file"
	case bytes.Contains(text, []byte(`"`+kind+`"`)):
		return "the client file is incomplete or damaged"
	case bytes.HasPrefix(text, []byte("[client.")):
		return "this is a Ceph keyring, not a client file"
	}
	return "this is not a client file"
}

func (f File) check() error {
	if err := f.Name.Check(); err != nil {
		return err
	}
	if id, err := uuid.Parse(f.FSID); err != nil || id.String() != f.FSID {
		return fault.New(fault.Invalid, "fsid is not a UUID")
	}
	if _, err := addresses(f.Monitors); err != nil {
		return err
	}
	if config.CheckKey(f.ProvisionerKey.Reveal()) != nil || config.CheckKey(f.NodeKey.Reveal()) != nil {
		return fault.New(fault.Invalid, "provisioner_key or node_key is not a Ceph key")
	}
	for _, key := range []storage.Secret{f.ProvisionerKey, f.NodeKey} {
		if strings.ContainsAny(key.Reveal(), " \r\n") { // base64 ignores line breaks, but a keyring does not
			return fault.New(fault.Invalid, "a key contains white space")
		}
	}
	return nil
}

// Addresses returns the IP addresses and ports of all monitors.
func (f File) Addresses() []netip.AddrPort {
	list, _ := addresses(f.Monitors) // Parse has checked them
	return list
}

func addresses(monitors []string) (list []netip.AddrPort, err error) {
	if len(monitors) == 0 {
		return nil, fault.New(fault.Invalid, "it lists no monitors")
	}
	for i, monitor := range monitors {
		inner, opens := strings.CutPrefix(monitor, "[")
		inner, closes := strings.CutSuffix(inner, "]")
		for one := range strings.SplitSeq(inner, ",") {
			protocol, hostPort, _ := strings.Cut(one, ":")
			address, err := netip.ParseAddrPort(hostPort)
			if err != nil || !opens || !closes || protocol != "v1" && protocol != "v2" || address.Addr().Zone() != "" {
				return nil, fault.New(fault.Invalid, "monitor %d does not have the form [v2:IP:PORT,v1:IP:PORT]", i+1)
			}
			list = append(list, address)
		}
	}
	return list, nil
}

// IsLocal reports whether only the cluster's own machine can reach the monitors.
func (f File) IsLocal() bool { return f.Addresses()[0].Addr().IsLoopback() }

// Users returns the client's Ceph users, keyed by the names of the cluster's own CSI users whose roles they take.
func (f File) Users() map[string]config.Entity {
	return map[string]config.Entity{
		config.Provisioner: {Name: f.Name.Provisioner(), Key: f.ProvisionerKey},
		config.Node:        {Name: f.Name.Node(), Key: f.NodeKey},
	}
}

// ClusterMap returns the config.json of the client's CSI services.
func (f File) ClusterMap() ([]byte, error) {
	return manifests.MapIsolated(f.FSID, f.Monitors, f.Name.Namespace())
}
