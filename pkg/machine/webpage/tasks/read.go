package tasks

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Read implements model.Reader.
func (m Machine) Read(ctx context.Context, q model.Query) (d model.Details, err error) {
	switch q.Topic {
	case model.TopicShareUsers:
		d.ShareUsers, err = shareapi.ListUsers.Call(ctx, m.supervisor(), jsonrpc.None{})
		if err == nil {
			d.ShareGroups, err = shareapi.ListGroups.Call(ctx, m.supervisor(), jsonrpc.None{})
		}
		return d, err
	case model.TopicTarget:
		t, err := m.notifications().Target(ctx, q.Name)
		return model.Details{Target: new(serverOf(t))}, err
	case model.TopicBackups:
		return m.listBackups(ctx, q)
	case model.TopicFiles:
		return m.listFiles(ctx, q)
	case model.TopicVersions:
		return m.listVersions(ctx, q)
	case model.TopicUSBDisks:
		return m.listUSBDisks(ctx)
	case model.TopicBuckets:
		return m.listBuckets(ctx)
	}
	return d, fault.New(fault.Unsupported, "the topic %q is not supported", q.Topic)
}

func (m Machine) listBackups(ctx context.Context, q model.Query) (d model.Details, _ error) {
	query := backupapi.Query{Target: q.From.Target, Selector: backup.Selector{Name: q.Name}}
	all, err := backupapi.List.Call(ctx, m.supervisor(), query, noProgress)
	if len(all) == 0 {
		return d, err
	} else if err != nil {
		d.Warning = err.Error()
	}
	for _, b := range slices.Backward(all) {
		d.Backups = append(d.Backups, model.Backup{
			ID: b.ID, Target: b.Target, Volume: b.Volume.Name, Time: b.Time, Size: b.FileBytes, Empty: b.Empty, Scheduled: b.Scheduled,
			OtherCluster: b.OtherCluster,
		})
	}
	return d, nil
}

func fileOf(e browse.Entry, order browse.Order) model.File {
	return model.File{
		Path: model.Bytes(e.Path), Shown: backup.Printable(e.Path), Key: model.Bytes(order.Key(e)), Type: e.Type, Size: e.Size,
		Modified: e.Modified,
	}
}

func (m Machine) listFiles(ctx context.Context, q model.Query) (d model.Details, _ error) {
	err := m.Backups.Browse(ctx, sourceOf(q.From), func(ctx context.Context, c backups.Content) error {
		order := browse.Order(q.Order)
		page, err := browse.List(ctx, c, browse.Request{Path: string(q.From.Path), Search: q.Search, Order: order, After: string(q.After)})
		d.Files = &model.Files{Volume: c.Volume, Time: c.Time, Of: fileOf(page.Of, order), More: page.More, IsBucket: c.IsBucket}
		for _, e := range page.Entries {
			d.Files.Entries = append(d.Files.Entries, fileOf(e, order))
		}
		if page.Incomplete {
			d.Warning = "the list is incomplete, because reading all names takes too long: search in a smaller folder, or restore this one"
		}
		return err
	})
	return d, err
}

// Download implements model.Reader.
func (m Machine) Download(ctx context.Context, q model.Query, start func(model.Attachment) io.Writer) error {
	if q.Topic == model.TopicSupport {
		return m.sendSupportArchive(ctx, start)
	}
	return m.Backups.Browse(ctx, sourceOf(q.From), func(ctx context.Context, c backups.Content) error {
		if len(q.Paths) > 1 {
			return sendSelection(ctx, c, pathsOf(q.From, q.Paths), start)
		}
		e, err := c.Stat(ctx, pathsOf(q.From, q.Paths)[0])
		shown := backup.Printable(e.Path)
		a := model.Attachment{
			Name: path.Base(cmp.Or(c.Volume, "volume") + shown), Size: int64(e.Size),
			Origin: fmt.Sprintf("%s:%s as of %s", c.Volume, shown, c.Time.UTC().Format("2006-01-02 15:04 MST")),
		}
		switch {
		case err != nil:
			return err
		case e.Type == browse.Dir:
			a.Name, a.Size = a.Name+".zip", -1
		case e.Type != browse.File:
			return errNotDownloadable(e)
		}
		return c.Write(ctx, e, start(a))
	})
}

func errNotDownloadable(e browse.Entry) error {
	return fault.New(fault.Invalid, "%s is a link or a special file, so it cannot be downloaded", backup.Printable(e.Path))
}

// pathsOf returns the selected paths, or else that of the place.
func pathsOf(from model.Place, selected []model.Bytes) (names []string) {
	if len(selected) == 0 {
		selected = []model.Bytes{from.Path}
	}
	for _, name := range selected {
		names = append(names, path.Clean("/"+string(name)))
	}
	return names
}

// describePaths returns a text such as "/a and 2 more".
func describePaths(names []string) string {
	return plural.List(append([]string{backup.Printable(names[0])}, names[1:]...), 1)
}

func sendSelection(ctx context.Context, c backups.Content, names []string, start func(model.Attachment) io.Writer) error {
	entries, err := browse.Select(ctx, c, names)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(entries, func(e browse.Entry) bool { return e.Type != browse.File && e.Type != browse.Dir }); i >= 0 {
		return errNotDownloadable(entries[i])
	}
	return browse.WriteArchive(ctx, c, entries, start(model.Attachment{
		Name: path.Base(cmp.Or(c.Volume, "volume")) + ".zip", Size: -1,
		Origin: fmt.Sprintf("%s:%s as of %s", c.Volume, describePaths(names), c.Time.UTC().Format("2006-01-02 15:04 MST")),
	}))
}

// sendSupportArchive runs `holdfast support`, preferably the program next to holdfastd.
func (m Machine) sendSupportArchive(ctx context.Context, start func(model.Attachment) io.Writer) error {
	program := filepath.Join(filepath.Dir(m.Executable), "holdfast")
	if _, err := os.Stat(program); err != nil {
		program = "holdfast"
	}
	dir, err := os.MkdirTemp("", "holdfast-support-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	_, err = command.Group{}.Run(ctx, command.Cmd{Name: program, Args: []string{"--data-dir=" + m.Dir, "support", "--timeout=2m"}, Dir: dir})
	written, _ := os.ReadDir(dir)
	if err != nil || len(written) != 1 {
		return fmt.Errorf("write the support archive: %w", cmp.Or(err, fs.ErrNotExist))
	}
	file, err := os.Open(filepath.Join(dir, written[0].Name()))
	if err != nil {
		return err
	}
	defer file.Close()
	os.RemoveAll(dir) // the download may take long
	_, err = io.Copy(start(model.Attachment{Name: written[0].Name(), Size: -1, Origin: "the support archive"}), file)
	return err
}
