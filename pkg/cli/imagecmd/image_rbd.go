//go:build linux

package imagecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

// parseRBD parses rbd:POOL/IMAGE or rbd:POOL/NAMESPACE/IMAGE. If snapshot is true, @SNAPSHOT may follow.
func parseRBD(text string, snapshot bool) (volumeapi.ImageName, error) {
	rest, ok := strings.CutPrefix(text, "rbd:")
	name, at, cut := strings.Cut(rest, "@")
	parts := strings.Split(name, "/")
	bad := !ok || len(parts) < 2 || len(parts) > 3 || cut && (at == "" || !snapshot)
	for _, p := range parts {
		bad = bad || p == ""
	}
	if bad {
		form := "rbd:POOL/IMAGE or rbd:POOL/NAMESPACE/IMAGE"
		if snapshot {
			form += ", optionally with @SNAPSHOT"
		}
		return volumeapi.ImageName{}, fault.New(fault.Invalid, "%q is not %s", text, form)
	}
	n := volumeapi.ImageName{Pool: parts[0], Image: parts[len(parts)-1], Snapshot: at}
	if len(parts) == 3 {
		n.Namespace = parts[1]
	}
	return n, nil
}

// imagesClient returns a client for the services of the cluster in dir.
func imagesClient(dir string) (*volumeapi.Client, error) {
	socket := volumeapi.Socket(dir)
	if _, err := os.Stat(socket); errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound,
			"there is no cluster with CSI services in %s: start one with `holdfast up --data-dir %s`, or specify another with --data-dir",
			dir, shell.Quote(dir))
	}
	return volumeapi.NewImagesClient(socket), nil
}

// ImportSourceID identifies an image's files by name, size and time, so that an import resumes only if the files are unchanged.
func ImportSourceID(i *vdisk.Image) (string, error) {
	var parts []string
	for _, path := range append(append([]string{}, i.Files...), i.Parents...) {
		info, err := os.Stat(path)
		if err != nil {
			return "", err
		}
		parts = append(parts, fmt.Sprintf("%s (%d bytes of %s)", filepath.Base(path), info.Size(), info.ModTime().UTC().Format(time.RFC3339Nano)))
	}
	if i.Member != "" {
		parts = append(parts, i.Member)
	}
	return strings.Join(parts, ", "), nil
}

// rbdTarget is an RBD image as the destination of a copy.
type rbdTarget struct{ session *volumeapi.Session }

var _ transfer.Place = rbdTarget{}

func (p rbdTarget) Write(ctx context.Context, c transfer.Chunk, data []byte) error {
	return p.session.Write(ctx, c.Offset, data, c.Sum)
}

func (p rbdTarget) Keep(ctx context.Context, m transfer.Mark) error {
	return p.session.Keep(ctx, volumeapi.ImageMark(m))
}

func (p rbdTarget) Compare(ctx context.Context, from, to int64, chunks []transfer.Chunk) error {
	list := make([]volumeapi.ImageChunk, 0, len(chunks))
	for _, c := range chunks {
		list = append(list, volumeapi.ImageChunk{Offset: c.Offset, Length: c.Length, Sum: fmt.Sprintf("%x", c.Sum)})
	}
	return p.session.Compare(ctx, from, to, list)
}

const (
	// transferStallTimeout is how long a transfer waits for unavailable services, counted from its last progress.
	transferStallTimeout = 2 * time.Minute
	transferRetryDelay   = time.Second
)

// retryTransfer retries a transfer while the services are unavailable, as long as it makes progress between failures.
func retryTransfer(ctx context.Context, output io.Writer, moved func() bool, attempt func(context.Context) error) error {
	last, reported, hasStalled := time.Now(), false, false
	err := wait.Retry(ctx, transferRetryDelay, 0, func() error { return attempt(ctx) }, func(err error) bool {
		if !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return false
		}
		if moved() {
			last, reported = time.Now(), false
		}
		if hasStalled = time.Since(last) > transferStallTimeout; !hasStalled && !reported {
			fmt.Fprintf(output, "\nthe CSI services are unavailable (%v): waiting for them\n", err)
			reported = true
		}
		return !hasStalled
	})
	if hasStalled {
		return fmt.Errorf("%w; repeat the command to continue", err)
	}
	return err
}

// isImportComplete reports whether an image is a complete import of the requested source.
func isImportComplete(ctx context.Context, client *volumeapi.Client, r volumeapi.ImportRequest) (bool, error) {
	look, err := client.Look(ctx, r.Name)
	if err != nil || look.Partial != nil || look.Import == nil {
		return false, err
	}
	return look.Import.Complete && look.Import.Source == r.Source && look.Import.Size == int64(r.Disk), nil
}

// CopyToRBD copies the disk of an image file into an RBD image.
func CopyToRBD(
	ctx context.Context, client *volumeapi.Client, i *vdisk.Image, request volumeapi.ImportRequest, output io.Writer,
) (done volumeapi.ImageFinished, digest string, err error) {
	bar := console.NewProgressBar(output, "imported")
	defer bar.Close()
	moved := false
	copier := &transfer.Copier{From: i, Progress: func(done, total int64) {
		moved = true
		bar.Show(done, total)
	}}
	err = retryTransfer(ctx, output, func() bool { was := moved; moved = false; return was }, func(ctx context.Context) (err error) {
		session, mark, err := client.Import(ctx, request)
		if errors.Is(err, fault.Exists) && (request.Finishing || request.Name.Volume != "") {
			// The response to Finish was lost, or a second run of the same command finished first.
			if filled, lookErr := isImportComplete(ctx, client, request); lookErr != nil || filled {
				return lookErr
			}
		}
		if err != nil {
			return err
		}
		request.Restart = false // from now on, the partial image belongs to this run
		defer func() { err = errors.Join(err, session.Close()) }()
		if mark.UpTo > 0 {
			fmt.Fprintf(output, "resuming at %s\n", storage.Bytes(mark.UpTo))
		}
		whole, err := copier.Run(ctx, rbdTarget{session}, transfer.Mark(mark))
		if err != nil {
			return err
		}
		if err := i.CheckUnchanged(); err != nil {
			return err
		}
		digest, request.Finishing = whole.Digest, true
		done, err = session.Finish(ctx)
		return err
	})
	return done, digest, err
}
