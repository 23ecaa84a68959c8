package treecopy

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// CephFS does not list the attributes in this file, so they must be read by their names.

// The first releases of libcephfs that know the attributes. An older one would send a useless request to the MDS for each inode.
const (
	fscryptRelease = 18
	charmapRelease = 19
)

// refuseEncrypted refuses a file or directory that fscrypt has encrypted. Its copy would lack the context, the long names and the true
// size, so it could never be decrypted.
func refuseEncrypted(from libcephfs.Inode) error {
	if libcephfs.Release() < fscryptRelease {
		return nil
	}
	context, err := from.Xattr("ceph.fscrypt.auth")
	if context != "" {
		return fault.New(fault.Precondition, "it is encrypted with fscrypt, and a copy could not be decrypted: "+
			"mount the volume or its snapshot, unlock it, and copy the files")
	}
	return ignoreUnknown(err)
}

// ignoreUnknown ignores the error of an MDS that is too old for an attribute.
func ignoreUnknown(err error) error {
	if errors.Is(err, syscall.EOPNOTSUPP) {
		return nil
	}
	return err
}

const charmap = "ceph.dir.charmap"

// copyCharmap gives an empty directory the source's rules for the case and the normalization of names (doc/cephfs/charmap.rst).
func (d *directory) copyCharmap() error {
	if libcephfs.Release() < charmapRelease {
		return nil
	}
	var inherited string
	var err error
	if d.parent != nil {
		inherited = d.parent.charmap
	} else if inherited, err = d.to.Xattr(charmap); err != nil {
		return ignoreUnknown(err)
	}
	d.charmap, err = d.from.Xattr(charmap)
	switch {
	case errors.Is(err, syscall.EACCES): // the directory was deleted after the snapshot; see the package's comment
		d.charmap = inherited
		return nil
	case err != nil || d.charmap == inherited:
		return ignoreUnknown(err)
	case d.charmap == "":
		return d.to.RemoveXattr(charmap)
	}
	return setCharmap(d.to, d.charmap)
}

// setCharmap sets the parts one by one, because the MDS accepts no value for the whole.
func setCharmap(to libcephfs.Inode, text string) error {
	var rules struct {
		CaseSensitive           bool
		Normalization, Encoding string
	}
	if err := json.Unmarshal([]byte(text), &rules); err != nil {
		return fmt.Errorf("decode %s: %w", charmap, err)
	}
	return errors.Join(to.SetXattr("ceph.dir.casesensitive", strconv.FormatBool(rules.CaseSensitive)),
		to.SetXattr("ceph.dir.normalization", rules.Normalization), to.SetXattr("ceph.dir.encoding", rules.Encoding))
}
