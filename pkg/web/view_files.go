package web

import (
	"cmp"
	"encoding/base64"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// FileLink returns the URL of a page for a path in the snapshot or backup of the query.
func (v filesView) FileLink(page string, name model.Bytes) string {
	from := placeOf(v.Query)
	return link(page, "snapshot", from.Snapshot, "target", from.Target, "backup", from.Backup, "path", name)
}

type fileRow struct {
	model.File
	Name, URL string
}

// Field returns the value of the row's checkbox; see selectedPaths.
func (r fileRow) Field() string { return base64.RawURLEncoding.EncodeToString([]byte(r.Path)) }

// IsSelected reports whether a refused form had a row.
func (v filesView) IsSelected(r fileRow) bool { return slices.Contains(v.Form["file"], r.Field()) }

// sortHeading is a heading that sorts the files.
type sortHeading struct{ Label, URL, Sort string }

// FileColumn returns a heading. A click on the present order reverses it.
func (v filesView) FileColumn(name, label string) sortHeading {
	query, c := maps.Clone(v.Query), sortHeading{Label: label}
	query.Del("after")
	query.Set("order", name)
	switch cmp.Or(v.Query.Get("order"), "name") {
	case name:
		c.Sort = "ascending"
		query.Set("order", "-"+name)
	case "-" + name:
		c.Sort = "descending"
	}
	c.URL = pageURL(v.Page, query)
	return c
}

type versionRow struct {
	model.Version
	// Differs is set if the next older snapshot in the list lacks the file, or has it with another size or time.
	Differs bool
}

// VersionRows lists the versions of a path.
func (v filesView) VersionRows() (list listOf[versionRow]) {
	all := v.Details.Versions.List
	for i, one := range all {
		row := versionRow{Version: one}
		if i+1 < len(all) && one.File != nil && all[i+1].Error == "" {
			older := all[i+1].File
			row.Differs = older == nil || older.Size != one.File.Size || !older.Modified.Equal(one.File.Modified)
		}
		list.Items = append(list.Items, row)
	}
	if list.More = v.Details.Versions.More; list.More > 0 && len(all) > 0 {
		list.Next = v.hereWith("after", all[len(all)-1].Snapshot.ID)
	}
	return list
}

// FileRows lists as many entries as fit into the page.
func (v filesView) FileRows() (list listOf[fileRow]) {
	all := v.Details.Files
	var rows []fileRow
	for _, f := range all.Entries {
		rows = append(rows, fileRow{f, strings.TrimPrefix(strings.TrimPrefix(f.Shown, all.Of.Shown), "/"), v.FileLink("files", f.Path)})
	}
	list = fitting(rows, listBytes-9*escapedLength(v.Here()), func(r fileRow) int {
		return 450 + 2*escapedLength(r.Name) + 3*escapedLength(r.URL) + len(r.Field())
	})
	if list.More += all.More; list.More > 0 && len(list.Items) > 0 {
		list.Next = v.hereWith("after", string(list.Items[len(list.Items)-1].Key))
	}
	return list
}

// Parents returns the nearest directories above the path that the page shows, without the root.
func (v filesView) Parents() (rows []fileRow) {
	of := v.Details.Files.Of
	for name, shown := path.Dir(string(of.Path)), path.Dir(of.Shown); len(name) > 1; name, shown = path.Dir(name), path.Dir(shown) {
		rows = append(rows, fileRow{Name: path.Base(shown), URL: v.FileLink("files", model.Bytes(name))})
	}
	rows = fitting(rows, 4000, func(r fileRow) int { return escapedLength(r.URL) }).Items
	slices.Reverse(rows)
	return rows
}

// OffersWholeRestore reports whether the page shows the top of a backup or snapshot. A snapshot need not have files to be restored.
func (v filesView) OffersWholeRestore() bool {
	from := placeOf(v.Query)
	exists := slices.ContainsFunc(v.Storage.Snapshots, func(s model.Snapshot) bool { return s.ID == from.Snapshot })
	return v.CanManage() && len(from.Path) <= 1 && (exists || v.Details.Files != nil)
}

// VolumeChoices lists the volumes for a menu, starting with the one of a name or ID.
func (v filesView) VolumeChoices(first string, shareable bool) []model.Volume {
	shared := map[string]bool{}
	for _, s := range v.Storage.Shares {
		shared[s.Volume] = true
	}
	var chosen, others []model.Volume
	for _, x := range v.Storage.Volumes {
		switch {
		case shareable && (!x.Shared || shared[x.Name]):
		case x.Name == first || x.HasID(first):
			chosen = append(chosen, x)
		default:
			others = append(others, x)
		}
	}
	slices.SortFunc(others, func(a, b model.Volume) int { return cmp.Compare(a.Name, b.Name) })
	return fitting(append(chosen, others...), 6000, func(x model.Volume) int { return 30 + escapedLength(x.ID+x.Name) }).Items
}
