package s3

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const threeObjects = `[{"tag": "a", "objs": [{"oid": "1"}, {"oid": "2"}]}, {"tag": "b", "objs": []}, {"tag": "c", "objs": ` +
	`[{"oid": "3"}]}]` + "\n"

// printer is a fake program that prints text and returns err.
type printer struct {
	text string
	err  error
}

func (p printer) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	_, err := io.WriteString(cmd.Stdout, p.text)
	return command.Result{}, errors.Join(err, p.err)
}

func TestGarbageIsCountedOnlyInAWholeList(t *testing.T) {
	failed := &command.ExitError{Code: 5}
	for name, c := range map[string]struct {
		tool printer
		want int
		err  error
	}{
		"nothing waits":                      {tool: printer{text: "[]\n"}},
		"objects of all entries count":       {tool: printer{text: threeObjects}, want: 3},
		"the list ends after an entry":       {tool: printer{text: strings.TrimSuffix(threeObjects, "]\n")}, err: fault.Unavailable},
		"the tool prints much of other text": {tool: printer{text: strings.Repeat("usage ", 1<<16)}, err: fault.Unavailable},
		"the tool fails without a word":      {tool: printer{err: failed}, err: failed},
		"the tool fails after its list":      {tool: printer{text: threeObjects, err: failed}, err: failed},
	} {
		if n, err := (Tool{Runner: c.tool}).Garbage(t.Context()); n != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: %d, %v, want %d, %v", name, n, err, c.want, c.err)
		}
	}
}

func TestTheKeyOfTheToolIsNoArgument(t *testing.T) {
	cmd := Tool{Key: storage.NewSecret("AQBsecret")}.command("gc", "list")
	if input, err := io.ReadAll(cmd.Stdin); err != nil || string(input) != "AQBsecret" || strings.Contains(cmd.String(), "AQBsecret") {
		t.Errorf("%s reads %q, %v", cmd, input, err)
	}
}

// FuzzCountGarbage compares the count with that of a decoder that loads the whole list.
func FuzzCountGarbage(f *testing.F) {
	for _, seed := range []string{threeObjects, "[]", "[{}", "null", `[{"objs": 1}]`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := countGarbage(strings.NewReader(text))
		var whole []struct {
			Objects []map[string]any `json:"objs"`
		}
		if json.Unmarshal([]byte(text), &whole) != nil || whole == nil {
			return
		}
		want := 0
		for _, entry := range whole {
			want += len(entry.Objects)
		}
		if n != want || err != nil {
			t.Errorf("%d, %v, want %d", n, err, want)
		}
	})
}
