package vmdk

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"regexp"
)

// contentID matches the digits that identify a disk's content: VMware's CID, its long form, which ends in the CID, and the last group of
// VirtualBox's modification UUID.
var contentID = regexp.MustCompile(
	`(?i)(?:^\x{feff}?|[\r\n])[ \t]*(?:CID|ddb\.longContentID|ddb\.uuid\.modification)[ \t]*=[ \t"{]*(?:[0-9a-f]+-)*([0-9a-f]{1,32})`)

// renewContentIDs replaces the content IDs in a descriptor's text. No other byte changes or moves, so a torn write leaves a valid
// descriptor.
func renewContentIDs(text []byte) {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	random[12] &= 0x7f          // the highest CIDs mean "no parent" and "new disk"
	id := hex.AppendEncode(nil, random[:])
	for _, at := range contentID.FindAllSubmatchIndex(text, -1) {
		digits := text[at[2]:at[3]]
		if next := id[len(id)-len(digits):]; !bytes.EqualFold(digits, next) {
			copy(digits, next)
		} else { // likely only for a CID with few digits; the new digit always differs, because it has the other parity
			digits[0] = '0' + (digits[0]+1)%2
		}
	}
}

// RenewContentID changes the CID and the modification UUID in the text that Resized returns. Snapshots and linked clones record these IDs
// to detect a change of their parent, so store the new text before the first write to the disk.
func (d *Descriptor) RenewContentID() { renewContentIDs(d.text) }

// renewContentID durably changes the content IDs in the embedded descriptor.
func (g *growth) renewContentID() error {
	text := make([]byte, g.h.DescriptorSize*SectorSize)
	if _, err := g.file.ReadAt(text, g.h.Descriptor*SectorSize); err != nil {
		return fmt.Errorf("read the descriptor: %w", err)
	}
	renewContentIDs(text)
	if _, err := g.file.WriteAt(text, g.h.Descriptor*SectorSize); err != nil {
		return fmt.Errorf("write the descriptor: %w", err)
	}
	return g.sync()
}
