package support

import (
	"cmp"
	"context"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Redact removes the secrets that can be recognised from a text.
func Redact(text string) string { return newRedactor(nil).redact(text) }

// Logs reads the logs in a data directory as the archive has them.
type Logs struct{ Dir string }

func (l Logs) items() Group {
	return directoryItems("logs", config.Paths{Dir: l.Dir}.Log(), ".log", ".out")
}

// Names lists the logs, starting with the supervisor's.
func (l Logs) Names(context.Context) (names []string, _ error) {
	for _, item := range l.items() {
		if name := path.Base(item.Name); name == "holdfastd.log" {
			names = slices.Insert(names, 0, name)
		} else {
			names = append(names, name)
		}
	}
	return names, nil
}

// Tail returns the end of a log, without secrets.
func (l Logs) Tail(ctx context.Context, name string) (string, error) {
	items := l.items()
	i := slices.IndexFunc(items, func(item Item) bool { return path.Base(item.Name) == name })
	secrets, err := secretsIn(l.Dir)
	if err != nil || i < 0 {
		return "", cmp.Or(err, fault.New(fault.NotFound, "there is no log %q", name))
	}
	data, err := fetch(ctx, items[i])
	return newRedactor(secrets).redact(string(data)), err
}
