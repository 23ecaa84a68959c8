package restic

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Restore writes a file or directory of a snapshot, with its parents, below a directory, and overwrites files that exist there. The path ""
// is the whole snapshot, and a path that does not exist is not an error. It takes no lock, so the repository may be read-only.
func (r Repository) Restore(ctx context.Context, id, path, into string) error {
	version, err := r.Version(ctx)
	if err != nil {
		return err
	}
	args := []string{"restore", id, "--no-lock", "--target=" + into}
	if version.RestoresHoles() {
		args = append(args, "--sparse")
	}
	if version.ExcludesAttributes() { // a confined process may neither set nor remove this attribute, and the mount provides it anyway
		args = append(args, "--exclude-xattr=security.selinux")
	}
	if path != "" {
		args = append(args, "--include="+Literal(path))
	}
	return diagnose(r.do(ctx, args...), func() error { return r.Dump(ctx, id, cmp.Or(path, "/"), io.Discard) })
}

// Dump writes the content of a file, or an archive of a directory. It takes no lock.
func (r Repository) Dump(ctx context.Context, id, path string, to io.Writer) error {
	return r.dump(ctx, "zip", id, path, to) // tar cannot represent all names of extended attributes
}

// DumpTar is Dump with an archive that can be read as a stream.
func (r Repository) DumpTar(ctx context.Context, id, path string, to io.Writer) error {
	return r.dump(ctx, "tar", id, path, to)
}

func (r Repository) dump(ctx context.Context, archive, id, path string, to io.Writer) error {
	output := &watchedWriter{Writer: to}
	args := []string{"dump", "--no-lock", "--archive=" + archive, id, path}
	_, err := r.runOnce(ctx, command.Cmd{Args: args, Stdout: output})
	if output.err != nil {
		return output.err
	}
	return r.explain(ctx, id, args, err)
}

// watchedWriter records a failure of the receiver, which must not count as one of the repository.
type watchedWriter struct {
	io.Writer

	err error
}

func (w *watchedWriter) Write(p []byte) (n int, err error) {
	n, w.err = w.Writer.Write(p)
	return n, w.err
}

// Version is a version of restic.
type Version struct{ Major, Minor, Patch int }

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch) }

// RestoresHoles reports whether restored sparse files stay sparse.
func (v Version) RestoresHoles() bool { return v.Major > 0 || v.Minor >= 15 }

// ExcludesAttributes reports whether a restore can leave out extended attributes.
func (v Version) ExcludesAttributes() bool { return v.Major > 0 || v.Minor >= 18 }

// FindsAllDirectories reports whether `restic find` also reports a directory whose content it has seen under another name.
func (v Version) FindsAllDirectories() bool { return v.Major > 0 || v.Minor >= 17 }

// KeepsLinks reports whether symbolic links keep targets that are not UTF-8, and their extended attributes.
func (v Version) KeepsLinks() bool { return v.Major > 0 || v.Minor >= 16 }

// Version returns the version of the installed restic.
func (r Repository) Version(ctx context.Context) (v Version, err error) {
	out, err := r.runOnce(ctx, command.Cmd{Args: []string{"version"}})
	if err != nil {
		return v, err
	}
	if _, err := fmt.Sscanf(string(out), "restic %d.%d.%d", &v.Major, &v.Minor, &v.Patch); err != nil {
		return v, fmt.Errorf("read restic's version from %q: %w", out, err)
	}
	return v, nil
}
