package stack_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// ofDisks returns a stack of n disks of increasing size, and the plan that created it.
func ofDisks(t testing.TB, n int) (stack.Stack, plan.Plan) {
	t.Helper()
	var disks []layout.Disk
	for i := range n {
		disks = append(disks, layout.Disk{ID: fmt.Sprintf("naa.5000c500a1b2c3%02x", i), Size: storage.Bytes(8+i/2) * storage.TiB})
	}
	s, p, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", disks, layout.Policy{Tolerance: 1, Reserve: layout.DefaultReserve},
		stack.Volume{FileSystem: "ext4", MountPoint: "/srv/media"}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	return s, p
}

func described(t testing.TB, n int) stack.Description {
	t.Helper()
	s, _ := ofDisks(t, n)
	_, grow, err := s.Grow(layout.Change{Add: []layout.Disk{{ID: "naa.5000c500a1b2c3ff", Size: 40 * storage.TiB}}}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	return stack.Description{Serial: 7, Machine: "nas", Stack: s, Plan: &grow, Verified: 1}
}

func TestADescriptionIsReadAsItWasWritten(t *testing.T) {
	for _, n := range []int{1, 2, 4, 60} {
		want := described(t, n)
		data, err := want.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := stack.ParseDescription(append(data, "what follows"...))
		if err != nil || !got.Same(want) || got.Serial != want.Serial || got.Plan.Check() != nil {
			t.Errorf("%d disks: %v\n%s", n, err, cmp.Diff(want.Stack, got.Stack))
		}
		t.Logf("%d disks: %d bytes", n, len(data))
	}
}

func TestADamagedDescriptionIsNone(t *testing.T) {
	data, err := described(t, 2).Encode()
	if err != nil {
		t.Fatal(err)
	}
	end := bytes.LastIndexFunc(data, func(r rune) bool { return r != 0 })
	for i := range end {
		torn := bytes.Clone(data)
		torn[i] ^= 1
		if d, err := stack.ParseDescription(torn); err == nil {
			t.Fatalf("byte %d was changed: %+v", i, d)
		}
	}
	for name, c := range map[string]struct {
		data []byte
		want error
	}{
		"nothing":         {make([]byte, 8192), fault.NotFound},
		"something else":  {[]byte("LABELONE"), fault.NotFound},
		"a half":          {data[:end/2], fault.Invalid},
		"a later version": {bytes.Replace(data, []byte("stack 1 "), []byte("stack 2 "), 1), fault.Unsupported},
	} {
		if _, err := stack.ParseDescription(c.data); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAStackIsTakenOverAsItIs(t *testing.T) {
	whole, unfinished := described(t, 3), described(t, 3)
	whole.Plan, whole.Verified = nil, 0
	_, making := ofDisks(t, 3)
	here := map[string]plan.DiskID{whole.Stack.Disks[1].GUID: "serial.USB_Adapter_1"}
	for name, c := range map[string]struct {
		what stack.Description
		how  stack.Adoption
		want error
		says string
	}{
		"as it is":                      {whole, stack.Adoption{}, nil, ""},
		"under another name":            {whole, stack.Adoption{Name: "old", MountPoint: "/srv/old"}, nil, "renamed to hf-old"},
		"with a disk behind an adapter": {whole, stack.Adoption{Disks: here}, nil, ""},
		"in the middle of a plan":       {unfinished, stack.Adoption{}, nil, "is after step 1 of"},
		"in the middle, renamed":        {unfinished, stack.Adoption{Name: "old"}, fault.Precondition, "with its original name"},
		"in the middle, mounted elsewhere": {unfinished, stack.Adoption{MountPoint: "/srv/old"}, fault.Precondition,
			"original name and mount point"},
		"in the middle, behind adapters": {unfinished, stack.Adoption{Disks: here}, fault.Precondition, "connected as they were"},
		"while it was being made":        {stack.Description{Plan: &making}, stack.Adoption{}, fault.Precondition, "was not finished"},
		"under a name that cannot be":    {whole, stack.Adoption{Name: "Old Media"}, fault.Invalid, ""},
	} {
		p, err := c.what.Adopt(c.how)
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil {
			continue
		}
		after, err := stack.Parse(p.State)
		if err != nil || p.Check() != nil || p.Token() != string(p.ID) || !strings.Contains(strings.Join(p.Notes, "; "), c.says) {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
		ids := map[plan.DiskID]bool{}
		for _, d := range after.Disks {
			ids[d.ID] = true
		}
		for _, a := range after.Arrays {
			for _, m := range a.Members {
				if !ids[m.Disk] {
					t.Errorf("%s: array %s is on disk %s, which the stack has not", name, a.Name, m.Disk)
				}
			}
		}
		if _, _, err := after.Grow(layout.Change{Add: []layout.Disk{{ID: "naa.1", Size: 40 * storage.TiB}}}, storage.MiB); err != nil {
			t.Errorf("%s: it does not grow: %v", name, err)
		}
	}
}

func FuzzParseDescription(f *testing.F) {
	data, err := described(f, 2).Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add([]byte(stack.DescriptionMagic + "1 media 1 0 00\n"))
	f.Add([]byte(stack.DescriptionMagic + "2"))
	f.Add([]byte(stack.DescriptionMagic))
	text, err := json.Marshal(described(f, 2))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, data := range [][]byte{data, framed(t, data)} {
			d, err := stack.ParseDescription(data)
			if err != nil {
				continue
			}
			again, err := d.Encode()
			if err != nil {
				t.Fatal(err)
			}
			if got, err := stack.ParseDescription(again); err != nil || !got.Same(d) {
				t.Fatalf("%v: %+v", err, d)
			}
		}
	})
}

// framed wraps JSON as a description with a valid checksum, because a fuzzer would never guess the checksum.
func framed(t *testing.T, text []byte) []byte {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(text); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	head := fmt.Sprintf(stack.DescriptionMagic+"1 media 7 %d", packed.Len())
	return append(fmt.Appendf(nil, "%s %x\n", head, sha256.Sum256([]byte(head+"\n"+packed.String()))), packed.Bytes()...)
}
