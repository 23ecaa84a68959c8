package filecopy

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

const samples = 16

// digest is a checksum of all names, attributes, sizes and links, and of a block of some files. Both sides compute it after each transfer.
type digest struct {
	seed uint64

	chain  [sha256.Size]byte
	picked []sample // sorted by rank
}

type sample struct {
	path       string
	rank, size uint64
}

func appendText(to []byte, text []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}

func (a attributes) encode(to []byte, withACLs bool) []byte {
	for _, n := range []uint32{a.Mode, a.UID, a.GID, uint32(a.Device), a.Seconds, a.Nanoseconds} {
		to = binary.BigEndian.AppendUint32(to, n)
	}
	for _, x := range a.Xattrs {
		if withACLs || !isACL(string(x.Name)) {
			to = appendText(appendText(to, x.Name), x.Value)
		}
	}
	return to
}

// add leaves out ACLs. A client without support for them changes a mode without the ACL's mask, which libcephfs cannot reproduce.
func (d *digest) add(name string, a attributes, size uint64, target string) {
	text := appendText(appendText(binary.AppendUvarint(d.chain[:], size), []byte(name)), []byte(target))
	d.chain = sha256.Sum256(a.encode(text, false))
	if size == 0 {
		return
	}
	rank := sha256.Sum256(append(binary.AppendUvarint(nil, d.seed), name...))
	s := sample{name, binary.BigEndian.Uint64(rank[:]), size}
	if i, _ := slices.BinarySearchFunc(d.picked, s, func(a, b sample) int { return cmp.Compare(a.rank, b.rank) }); i < samples {
		d.picked = slices.Insert(d.picked, i, s)[:min(len(d.picked)+1, samples)]
	}
}

func (d *digest) sum(tree filetree.Reader, root string) ([]byte, error) {
	sum, data := sha256.New(), make([]byte, block)
	sum.Write(d.chain[:])
	for _, s := range d.picked {
		file, err := tree.Open(path.Join(root, s.path), os.O_RDONLY)
		if err == nil {
			err = errors.Join(readPadded(file, data, s.rank%s.size/block*block), file.Close())
		}
		if err != nil {
			return nil, withPath(s.path, err)
		}
		sum.Write(data)
	}
	return sum.Sum(nil), nil
}
