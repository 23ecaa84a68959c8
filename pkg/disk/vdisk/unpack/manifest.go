package unpack

import (
	"crypto/sha1" //nolint:gosec // the manifest's author has chosen it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"path"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// manifestLine matches an entry of an OVA's manifest (DMTF DSP0243, 5.1). VirtualBox adds spaces.
var manifestLine = regexp.MustCompile(`(?im)^\s*SHA-?(1|256|512)\s*\((.+)\)\s*=\s*([0-9a-f]+)\s*$`)

// maxManifest is the number of bytes that are read of a manifest. That is enough for maxEntries.
const maxManifest = 4 << 20

// checksum is an entry of a manifest.
type checksum struct{ manifest, algorithm, digest string }

// readManifests returns the checksums by the lowercase path of their file. Of several for one file, the last counts.
func (a *Archive) readManifests() (map[string]checksum, error) {
	sums := map[string]checksum{}
	for _, name := range a.Names() {
		if !strings.EqualFold(path.Ext(name), ".mf") {
			continue
		}
		file := a.Peek(name)
		text, err := io.ReadAll(io.NewSectionReader(file, 0, min(file.Size(), maxManifest)))
		if err != nil {
			return nil, fmt.Errorf("read the manifest %s: %w", name, err)
		}
		for _, match := range manifestLine.FindAllStringSubmatch(string(userfile.Text(text)), -1) {
			sums[strings.ToLower(path.Join(path.Dir(name), match[2]))] = checksum{name, match[1], match[3]}
		}
	}
	return sums, nil
}

// Verify compares a member, as Open has returned it, and its chunks with the archive's manifest. It describes each difference. A member
// without a checksum has none.
func (a *Archive) Verify(name string, member content.Disk) (mismatches []string, err error) {
	if a.checksums == nil {
		if a.checksums, err = a.readManifests(); err != nil {
			return nil, err
		}
	}
	compare := func(name string, file content.Disk) {
		if want, ok := a.checksums[strings.ToLower(name)]; ok && err == nil {
			var got string
			if got, err = want.compute(file); err == nil && !strings.EqualFold(got, want.digest) {
				mismatches = append(mismatches, fmt.Sprintf("%s does not have the checksum that the manifest %s lists", name, want.manifest))
			}
		}
	}
	compare(name, member)
	chunk := func(n int) string { return fmt.Sprintf("%s.%09d", name, n) }
	ranges := a.ranges(name)
	for n, r := range ranges {
		compare(chunk(n), blob.Join(nil, r))
	}
	if want, ok := a.checksums[strings.ToLower(chunk(len(ranges)))]; ok {
		mismatches = append(mismatches, fmt.Sprintf("the archive lacks %s, which the manifest %s lists", chunk(len(ranges)), want.manifest))
	}
	return mismatches, err
}

func (c checksum) compute(file content.Disk) (string, error) {
	sum := map[string]func() hash.Hash{"1": sha1.New, "256": sha256.New, "512": sha512.New}[c.algorithm]()
	if _, err := io.CopyBuffer(sum, io.NewSectionReader(file, 0, file.Size()), make([]byte, 1<<20)); err != nil {
		return "", fmt.Errorf("verify the manifest %s: %w", c.manifest, err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
