package diskgrow

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

const mib = 1 << 20

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sh(t testing.TB, format string, args ...any) string {
	t.Helper()
	script := fmt.Sprintf(format, args...)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return string(out)
}

func read(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return data
}

// memory is a raw disk in a file that can crash.
type memory struct{ *vdisktest.File }

func (m memory) Size() int64 { return int64(len(m.Bytes())) }
func (memory) Close() error  { return nil }
func (m memory) Span(off int64) (content.Span, error) {
	return content.Span{Offset: off, Length: m.Size() - off}, nil
}

func inMemory(data []byte) memory { return memory{vdisktest.New(data)} }

func bytesOf(t testing.TB, disk content.Disk) []byte {
	t.Helper()
	data := make([]byte, disk.Size())
	must(t, content.ReadFull(disk, data, 0))
	return data
}

type listed struct {
	Start, Size int64
	Type, UUID  string
}

func sfdisk(t testing.TB, path string) []listed {
	t.Helper()
	var dump struct {
		Table struct{ Partitions []listed } `json:"partitiontable"`
	}
	must(t, json.Unmarshal([]byte(sh(t, "sfdisk --json %s", path)), &dump))
	return dump.Table.Partitions
}

// partitioned writes disk.img, with 1 KiB of random data in about half of the partitions' 256 KiB blocks, and at their ends.
func partitioned(t testing.TB, random *rand.Rand, size int64, script string) ([]byte, []listed) {
	sh(t, "rm -f disk.img; truncate -s %d disk.img; printf '%s' | sfdisk -q disk.img", size, script)
	data, parts := read(t, "disk.img"), sfdisk(t, "disk.img")
	source := rand.NewChaCha8([32]byte{byte(random.Uint32())})
	for _, p := range parts {
		if p.Type == "5" {
			continue
		}
		for at := p.Start; at+2 <= p.Start+p.Size; at += 512 {
			if at == p.Start || random.IntN(2) == 0 {
				source.Read(data[at*512:][:1024])
			}
		}
		source.Read(data[(p.Start+p.Size-1)*512:][:512])
	}
	must(t, os.WriteFile("disk.img", data, 0o600))
	return data, parts
}

// randomLayout returns an sfdisk script, the disk's size and the numbers of the partitions that can grow.
func randomLayout(random *rand.Rand, gpt bool) (script string, size int64, numbers []int) {
	script = map[bool]string{true: "label: gpt\n", false: "label: dos\n"}[gpt]
	at, logical := int64(2048), 5
	next := func(number int) string {
		length := 1024 + random.Int64N(4096)
		line := fmt.Sprintf("%d: start=%d, size=%d\n", number, at, length)
		at, numbers = (at+length+2047)/2048*2048+2048*random.Int64N(2), append(numbers, number)
		return line
	}
	extended, later := 1+random.IntN(4), ""
	for number := 1; number <= 3; number++ {
		if gpt || number != extended {
			script += next(number)
			continue
		}
		first := at
		for range 1 + random.IntN(3) {
			at += 2048
			later += next(logical)
			logical++
		}
		script += fmt.Sprintf("%d: start=%d, size=%d, type=5\n", number, first, at-first)
	}
	return script + later, at*512 + mib, numbers
}

func TestRandomLayoutsKeepTheirContentInEveryFormat(t *testing.T) {
	t.Chdir(t.TempDir())
	formats := []string{"raw", "vdi", "vmdk", "vmdk -o subformat=monolithicFlat", "vdi -o static=on", "own"}
	for seed := range 18 {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		gpt := random.IntN(3) == 0
		script, size, numbers := randomLayout(random, gpt)
		old, before := partitioned(t, random, size, script)
		r := Request{Size: size + mib<<random.IntN(6), GrowPartition: true, Partition: numbers[random.IntN(len(numbers)-1)]}
		t.Logf("seed %d: %+v\n%s", seed, r, script)
		plan, err := New(inMemory(old), r)
		must(t, err)
		want := bytesOf(t, plan.edits)
		must(t, os.WriteFile("want.img", want, 0o600))
		if out := sh(t, "sfdisk --verify want.img"); !strings.Contains(out, "No errors") || plan.Unused > 2*mib ||
			gpt && !strings.Contains(sh(t, "sgdisk --verify want.img"), "No problems") {
			t.Fatalf("%d bytes unused\n%s", plan.Unused, out)
		}
		for n, now := range sfdisk(t, "want.img") {
			was, grows := before[n], now.Start*512 == plan.Part.Start
			if now.Type != was.Type || now.UUID != was.UUID || now.Type != "5" && (grows != (now.Size > was.Size) ||
				!bytes.Equal(old[was.Start*512:][:was.Size*512], want[now.Start*512:][:was.Size*512])) {
				t.Fatalf("%+v became %+v, or its content differs", was, now)
			}
		}
		sh(t, "rm -f image*")
		if format := formats[seed%len(formats)]; format == "own" {
			must(t, vdisk.Convert(t.Context(), inMemory(old), vdisk.Target{Path: "image", Format: vdisk.VMDK}, nil))
		} else {
			sh(t, "qemu-img convert -f raw -O %s disk.img image", format)
		}
		_, err = inPlace(r).Run(t.Context())
		must(t, err)
		sh(t, "qemu-img compare -F raw image want.img; qemu-img check image || [ $? = 63 ]; test ! -e image.holdfast-journal")
	}
}

func inPlace(r Request) InPlace {
	return InPlace{Path: "image", Request: func(int64) (Request, error) { return r, nil }, Approve: func(*Plan) error { return nil }}
}

const overlapping = "label: dos\n2048,2048,83\n4096,6144,5\n6144,4096,82\n"

// editorOf opens the file as a disk of the format, as a new process would after a crash.
func editorOf(t *testing.T, format string, file *vdisktest.File) writableDisk {
	length := int64(len(file.Bytes()))
	switch format {
	case "vdi":
		e, err := vdi.Edit(file, length)
		must(t, err)
		return e
	case "vmdk":
		e, err := vmdk.Edit(file, length)
		must(t, errors.Join(err, e.Mirror()))
		return e
	}
	return memory{file}
}

// The power fails at each write and sync of the image and of the journal. Any of the unsynced sectors of both files may be lost.
func TestAMoveSurvivesAPowerLossAtEveryStep(t *testing.T) {
	t.Chdir(t.TempDir())
	random := rand.New(rand.NewPCG(3, 1))
	old, _ := partitioned(t, random, 5*mib, overlapping)
	r := Request{Size: 6 * mib, GrowPartition: true, Partition: 1}
	plan, err := New(inMemory(old), r)
	must(t, err)
	want, written := bytesOf(t, plan.edits), vdisktest.New(nil)
	_, err = plan.writeJournal(written, 5*mib, plan.edits, false)
	must(t, err)
	for _, format := range []string{"raw", "vdi", "vmdk"} {
		sh(t, "truncate -s 6M disk.img; qemu-img convert -f raw -O %s disk.img image", format)
		for victim := range 2 {
			for step := 1; ; step++ {
				files := []*vdisktest.File{vdisktest.New(read(t, "image")), vdisktest.New(written.Bytes())}
				disk := editorOf(t, format, files[0])
				j, err := readJournal(files[1])
				must(t, err)
				files[victim].CrashAt = files[victim].Steps + step
				if err := j.replay(t.Context(), disk, nil); !errors.Is(err, vdisktest.Crash) {
					must(t, err)
					break
				}
				disk = editorOf(t, format, vdisktest.New(files[0].After(random)))
				j, err = readJournal(vdisktest.New(files[1].After(random)))
				must(t, err)
				ours, err := j.hasMarked(disk)
				must(t, err)
				expected := want
				if ours {
					must(t, j.replay(t.Context(), disk, nil))
				} else if j.Phase != applied {
					expected = old
				}
				if !bytes.Equal(bytesOf(t, disk)[:len(expected)], expected) || !ours && j.Phase == marked {
					t.Fatalf("%s, step %d of file %d: wrong content in phase %d, marked: %v", format, step, victim, j.Phase, ours)
				}
			}
		}
	}
}

func TestAnInterruptedMoveIsFinishedOnlyOnItsOwnDisk(t *testing.T) {
	t.Chdir(t.TempDir())
	old, _ := partitioned(t, rand.New(rand.NewPCG(3, 1)), 5*mib, overlapping)
	r := Request{Size: 6 * mib, GrowPartition: true, Partition: 1}
	plan, err := New(inMemory(old), r)
	must(t, err)
	for windows := int64(1); windows <= 3; windows++ {
		must(t, os.WriteFile("image", old, 0o600))
		ctx, cancel := context.WithCancel(t.Context())
		first := inPlace(r)
		first.Progress = func(done, _ int64) {
			if done == windows*mib {
				cancel()
			}
		}
		_, err := first.Run(ctx)
		cancel()
		left := read(t, "image")
		if !errors.Is(err, context.Canceled) || (inspect.CheckFinished(inMemory(left)) != nil) != (windows > 1) {
			t.Fatalf("after %d windows: %v", windows, err)
		}
		if windows > 1 {
			must(t, os.WriteFile("image", old, 0o600))
			if _, err := inPlace(r).Run(t.Context()); !errors.Is(err, fault.Precondition) || !bytes.Equal(read(t, "image"), old) {
				t.Fatalf("on a restored backup: %v", err)
			}
			must(t, os.WriteFile("image", left, 0o600))
		}
		_, err = inPlace(r).Run(t.Context())
		must(t, err)
		if !bytes.Equal(read(t, "image"), bytesOf(t, plan.edits)) || HasJournal("image") {
			t.Fatalf("after %d windows: wrong content", windows)
		}
	}
}

// The process is killed after its last write to the disk, so only the journal is left.
func TestALeftOverJournalDoesNotVouchForARestoredBackup(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, was := range []int64{5 * mib, 6 * mib} {
		old, _ := partitioned(t, rand.New(rand.NewPCG(3, 1)), was, overlapping)
		r := Request{Size: 6 * mib, GrowPartition: true, Partition: 1}
		must(t, os.WriteFile("image", old, 0o600))
		first := inPlace(r)
		first.Progress = func(int64, int64) { _ = os.Link(journalPath("image"), fmt.Sprint(was)) }
		_, err := first.Run(t.Context())
		must(t, err)
		want, journal := read(t, "image"), read(t, fmt.Sprint(was))
		for name, disk := range map[string][]byte{"the finished disk": want, "the backup": old} {
			must(t, errors.Join(os.WriteFile("image", disk, 0o600), os.WriteFile(journalPath("image"), journal, 0o600)))
			result, err := inPlace(r).Run(t.Context())
			if err != nil || result.Resumed != bytes.Equal(disk, want) || !bytes.Equal(read(t, "image"), want) || HasJournal("image") {
				t.Errorf("%s, from %d MiB: %+v, %v", name, was/mib, result, err)
			}
		}
	}
}

func FuzzJournal(f *testing.F) {
	seed := &journal{file: vdisktest.New(nil), header: header{Size: 8192, From: 1024, Length: 2048, Left: 2048, By: 512}}
	copy(seed.Magic[:], journalMagic)
	must(f, errors.Join(seed.addPatch(make([]byte, 512), 0), seed.addPatch([]byte("data"), 700), seed.save()))
	f.Add(seed.file.(*vdisktest.File).Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		if j, err := readJournal(vdisktest.New(data)); err == nil && j.Size <= mib {
			disk := inMemory(make([]byte, j.Size))
			_ = j.replay(t.Context(), disk, nil)
			if disk.Size() != j.Size {
				t.Fatal("a write went past the end of the disk")
			}
		}
	})
}

func FuzzNTFS(f *testing.F) {
	folder := f.TempDir()
	sh(f, "cd %s; truncate -s 2M fs; mkntfs -FQq fs; printf hibr > h; truncate -s 8K h; ntfscp fs h hiberfil.sys", folder)
	volume := inMemory(read(f, folder+"/fs"))
	for _, at := range []uint32{0x0b, 0x30, 16<<10 + 0x100, 21<<10 + 0x128, 80<<10 + 0x150} {
		f.Add(at, []byte{0x80, 1})
	}
	f.Fuzz(func(_ *testing.T, at uint32, data []byte) {
		changed := content.NewOverlay(volume)
		_, _ = changed.WriteAt(data, int64(at)%volume.Size())
		if v, err := openNTFS(changed); err == nil {
			_, _ = v.isHibernated()
		}
	})
}
