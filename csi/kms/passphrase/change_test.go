package passphrase

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

var errKilled = errors.New("killed")

// cluster models volumes by the passphrases that wrap the two copies of each key. It stops after a number of changes.
type cluster struct {
	dir       string
	keys      map[string][2]string // the key's copies in the image and in the record
	published Pair
	steps     int
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{dir: t.TempDir(), keys: map[string][2]string{"a": {"first", "first"}, "b": {"first", "first"}}, steps: -1}
	err := errors.Join(os.Mkdir(filepath.Dir(Path(c.dir)), 0o700), c.write(Path(c.dir), storage.NewSecret("first")), c.Publish(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) step(do func() error) error {
	if c.steps == 0 {
		return errKilled
	}
	c.steps--
	return do()
}

func (c *cluster) write(path string, value storage.Secret) error {
	return c.step(func() error { return os.WriteFile(path, []byte(value.Reveal()), 0o600) })
}

func (c *cluster) List(context.Context) ([]string, error) {
	return slices.Sorted(maps.Keys(c.keys)), nil
}

func (c *cluster) Check(_ context.Context, id string, with Pair) error {
	for _, by := range c.keys[id] {
		if by != with.Current.Reveal() && by != with.Old.Reveal() {
			return fault.Denied
		}
	}
	return nil
}

func (c *cluster) Rewrap(ctx context.Context, id string, with Pair) error {
	if err := c.Check(ctx, id, with); err != nil {
		return err
	}
	return errors.Join(
		c.step(func() error { c.keys[id] = [2]string{with.Current.Reveal(), c.keys[id][1]}; return nil }),
		c.step(func() error { c.keys[id] = [2]string{with.Current.Reveal(), with.Current.Reveal()}; return nil }))
}

// Publish simulates a client that creates a volume with the previously published passphrase just before the new one is published.
func (c *cluster) Publish(context.Context) error {
	return c.step(func() (err error) {
		if had := c.published.Current.Reveal(); had != "" {
			c.keys["by "+had] = [2]string{had, had}
		}
		c.published, err = Read(c.dir)
		return err
	})
}

func TestEveryVolumeOpensAfterAKillAtAnyStepOfTwoChanges(t *testing.T) {
	const most = 20 // steps of a change
	for i := range most * most {
		c := newCluster(t)
		for n, next := range []string{"second", "third", "third"} {
			c.steps = []int{i / most, i % most, most}[n]
			_, err := change(t.Context(), c.dir, storage.NewSecret(next), c, c.write)
			if err != nil && (n == 2 || !errors.Is(err, errKilled)) {
				t.Fatalf("kills %d, change %d: %v", i, n, err)
			}
			stored, err := Read(c.dir)
			if n == 2 {
				stored.Old = storage.Secret{}
			}
			for id := range c.keys {
				if err := errors.Join(err, c.Check(t.Context(), id, stored), c.Check(t.Context(), id, c.published)); err != nil {
					t.Fatalf("kills %d, change %d: volume %s is wrapped by %q: %v", i, n, id, c.keys[id], err)
				}
			}
		}
	}
}

func TestAVolumeThatDoesNotOpenKeepsThePassphraseAsItIs(t *testing.T) {
	c := newCluster(t)
	c.keys["b"] = [2]string{"lost", "lost"}
	_, err := Change(t.Context(), c.dir, storage.NewSecret("second"), c)
	if stored, _ := Read(c.dir); !errors.Is(err, fault.Denied) || stored.Current.Reveal() != "first" || c.keys["a"][0] != "first" {
		t.Errorf("%v: %q", err, c.keys)
	}
}

func TestOnlyTextThatArrivesUnchangedIsAPassphrase(t *testing.T) {
	for _, text := range []string{"my house is #12", "0123", "1e3", "yes", "~", " x ", "x\n", "a\r\nb", `"'\`, "암호", "a: b", "\x00\t"} {
		if err := Validate(storage.NewSecret(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{"", "\xff", "a\u0085b", strings.Repeat("x", MaxLength+1)} {
		if err := Validate(storage.NewSecret(text)); !errors.Is(err, fault.Invalid) {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}
