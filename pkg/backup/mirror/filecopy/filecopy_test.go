package filecopy

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pick returns an existing path, and a path in an existing directory.
func (m *model) pick(draw *rand.Rand) (existing, named string) {
	existing = "/root"
	for n := m.find(existing); len(n.children) > 0 && draw.IntN(5) > 0; n = m.find(existing) {
		existing += "/" + slices.Sorted(maps.Keys(n.children))[draw.IntN(len(n.children))]
	}
	if named = existing; m.find(named).Type() != filetree.Directory {
		named = path.Dir(named)
	}
	return existing, named + "/" + []string{"a", "b", "c", "d", "\xff e"}[draw.IntN(5)]
}

// scribble ignores the errors for names that exist.
func (m *model) scribble(draw *rand.Rand, count int) {
	for range count {
		existing, _ := m.pick(draw)
		_, named := m.pick(draw)
		n := m.find(existing)
		switch choice := draw.IntN(14); {
		case choice < 2:
			_ = m.Create(named, filetree.Entry{Mode: filetree.Directory | 0o755}, "")
		case choice < 4 && m.find(named) == nil:
			_, _ = m.Open(named, os.O_CREATE)
		case choice == 4:
			_ = m.Create(named, filetree.Entry{Mode: []uint32{filetree.Symlink, filetree.Pipe | 0o600}[draw.IntN(2)]}, "")
			if m.find(named).Type() == filetree.Symlink {
				m.find(named).target = fmt.Sprint("/", draw.IntN(2))
			}
		case choice < 7 && (n.Type() == filetree.Regular || n.Type() == filetree.Pipe):
			_ = m.Link(existing, named)
		case choice == 7 && existing != "/root":
			must(m.t, removeAll(m.t.Context(), m, existing, n.Entry))
		case choice == 8 && !strings.HasPrefix(named, existing) && m.put(named, n) == nil:
			delete(m.find(path.Dir(existing)).children, path.Base(existing))
		case choice == 9:
			n.UID, n.xattrs[fmt.Sprint("user.", draw.IntN(2))] = draw.Uint32N(2), strings.Repeat("x", draw.IntN(2))
			delete(n.xattrs, fmt.Sprint("user.", draw.IntN(3)))
		case choice == 10 && n.Type() == filetree.Regular:
			_ = n.Truncate(draw.Int64N(5 * block))
		case n.Type() == filetree.Regular: // the time stays
			was := n.Modified
			_, _ = n.WriteAt(bytes.Repeat([]byte{byte(draw.IntN(4))}, 1+draw.IntN(2*block)), draw.Int64N(4*block))
			n.Modified = was
		}
	}
}

func streamOf(t testing.TB, m *model, s content.Span, from uint64) []byte {
	var stream bytes.Buffer
	_, err := m.volume().Send(t.Context(), &stream, s, from, func(uint64) {})
	must(t, err)
	return stream.Bytes()
}

func receive(t testing.TB, m *model, stream []byte, from uint64) (reached uint64, charged storage.Bytes, err error) {
	_, err = m.volume().Receive(t.Context(), content.Transfer{
		In: bytes.NewReader(stream), From: from,
		Charge:     func(more storage.Bytes) error { charged += more; return nil },
		Checkpoint: func(offset uint64) error { reached = offset; return nil },
	})
	return reached, charged, err
}

func wantEqual(t *testing.T, what string, want, got []string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s: %s", what, diff)
	}
}

func TestASnapshotThatWasDeletedWhileItWasReadCompletesNothing(t *testing.T) {
	from := newModel(t)
	from.scribble(rand.New(rand.NewPCG(1, 0)), 40)
	from.snapshot("a")
	from.deleted = fault.NotFound
	var stream bytes.Buffer
	_, sent := from.volume().Send(t.Context(), &stream, content.Span{Until: "a"}, 0, func(uint64) {})
	_, _, received := receive(t, newModel(t), stream.Bytes(), 0)
	_, reverted := from.volume().Revert(t.Context(), "a")
	if !errors.Is(sent, fault.NotFound) || !errors.Is(received, fault.Unavailable) || !errors.Is(reverted, fault.NotFound) {
		t.Errorf("sent: %v; received: %v; reverted: %v", sent, received, reverted)
	}
}

func TestACopyEqualsItsSourceAfterRandomChangesAndInterruptions(t *testing.T) {
	for seed := range uint64(60) {
		draw, from, to, span := rand.New(rand.NewPCG(seed, 0)), newModel(t), newModel(t), content.Span{}
		for round := range 6 {
			what := fmt.Sprint("seed ", seed, ", round ", round)
			from.scribble(draw, 40)
			span = content.Span{Since: span.Until, Until: fmt.Sprint(round)}
			from.snapshot(span.Until)
			to.scribble(draw, 10*draw.IntN(3))
			_, err := to.volume().Revert(t.Context(), span.Since)
			must(t, err)
			if span.Since != "" {
				wantEqual(t, what+", reverted", to.describe("/.snap/"+span.Since+"/root"), to.describe("/root"))
			}
			offset := uint64(0)
			for range draw.IntN(4) {
				stream := streamOf(t, from, span, offset)
				reached, _, err := receive(t, to, stream[:draw.IntN(len(stream))], offset)
				if !errors.Is(err, fault.Unavailable) {
					t.Fatal(what, err)
				}
				if draw.IntN(3) > 0 { // otherwise the receiver was killed before its checkpoint
					offset = reached
				}
			}
			_, _, err = receive(t, to, streamOf(t, from, span, offset), offset)
			wantEqual(t, what, from.describe("/root"), to.describe("/root"))
			must(t, err)
			to.snapshot(span.Until)
			clear(from.written)
			clear(to.written)
		}
	}
}

// example has a large file, and a link that leads out of the volume.
func example(t testing.TB) *model {
	m := newModel(t)
	file, _ := m.Open("/root/file", os.O_CREATE)
	_, _ = file.WriteAt(bytes.Repeat([]byte("data"), 25*block), 0)
	must(t, errors.Join(m.Create("/root/out", filetree.Entry{Mode: filetree.Symlink}, "/.snap"), m.Link("/root/file", "/root/second"),
		m.Create("/root/disk", filetree.Entry{Mode: filetree.BlockDevice, Device: 8 << 20}, "")))
	m.snapshot("1")
	return m
}

func TestOnlyTheChangedBlocksAreSentAndCharged(t *testing.T) {
	from, to := example(t), example(t)
	from.find("/root/file").data[50*block] = 0
	from.snapshot("2")
	stream := streamOf(t, from, content.Span{Since: "1", Until: "2"}, 0)
	if _, charged, err := receive(t, to, stream, 0); err != nil || len(stream) > 2*block || charged < block || charged > 2*block {
		t.Errorf("%d bytes were sent, and %d charged: %v", len(stream), charged, err)
	}
	if files, _ := from.volume().Send(t.Context(), &bytes.Buffer{}, content.Span{Until: "2"}, 0, func(uint64) {}); files.Omitted != 1 {
		t.Errorf("the device is not reported: %+v", files)
	}
}

func TestAWrongCopyIsNoticed(t *testing.T) {
	for name, damage := range map[string]func(*node){
		"data": func(n *node) { clear(n.data) }, "owner": func(n *node) { n.UID++ }, "link": func(n *node) { n.Links = 1 },
	} {
		from, to := example(t), example(t)
		from.snapshot("2")
		damage(to.find("/root/file"))
		if _, _, err := receive(t, to, streamOf(t, from, content.Span{Since: "1", Until: "2"}, 0), 0); !errors.Is(err, content.ErrDiffers) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func hostileStreams() map[string][]byte {
	named := func(do action, name string) step { return step{Do: do, Name: []byte(name)} }
	streams := map[string][]byte{}
	for name, steps := range map[string][]step{
		"parent": {named(enter, "..")}, "snapshots": {named(enter, ".snap")}, "path": {named(create, "out/x")}, "root": {named(remove, ".")},
		"link through a link": {{Do: link, Name: []byte("x"), Target: []byte("out/1/root/file")}},
		"link to a link":      {{Do: link, Name: []byte("x"), Target: []byte("out")}},
		"link upwards":        {{Do: link, Name: []byte("x"), Target: []byte("../.snap")}},
		"layout":              {{Do: leave, Attributes: attributes{Xattrs: []xattr{{Name: []byte("ceph.dir.layout.pool")}}}}},
		"beyond the size":     {named(create, "x"), {Do: write, Offset: 1 << 63, Length: 1, data: []byte{1}}},
		"no open file":        {{Do: write, Length: 1, data: []byte{1}}},
		"depth":               slices.Repeat([]step{named(enter, "d")}, maxPath),
	} {
		var stream bytes.Buffer
		for _, s := range steps {
			_ = s.writeTo(&stream)
		}
		streams[name] = stream.Bytes()
	}
	return streams
}

func TestAHostileStreamIsRefused(t *testing.T) {
	for name, stream := range hostileStreams() {
		if _, _, err := receive(t, example(t), stream, 0); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := (Volume{}).Revert(t.Context(), ""); !errors.Is(err, content.ErrNotACopy) {
		t.Error(err)
	}
}

// FuzzReceive relies on the model's checks.
func FuzzReceive(f *testing.F) {
	for _, stream := range hostileStreams() {
		f.Add(stream)
	}
	for _, do := range []action{enter, patch} { // these replace the link
		var stream bytes.Buffer
		_, _ = step{Do: do, Name: []byte("out")}.writeTo(&stream), step{Do: create, Name: []byte("x")}.writeTo(&stream)
		f.Add(stream.Bytes())
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		m := example(t)
		before := m.describe("/.snap")
		_, _, _ = receive(t, m, stream, 0)
		wantEqual(t, "the snapshots", before, m.describe("/.snap"))
	})
}
