package archive

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
)

// Edit returns the content to store for a regular file. It must keep the size.
type Edit func(name string, content io.Reader) (io.Reader, error)

// Without writes a copy of the layer to out. It omits each path for which skip returns true, and everything below that path. The paths
// are those of LayerFromDir. It returns an error if a remaining hard link refers to an omitted file. The remaining files pass
// through edit, which may be nil.
func (l Layer) Without(out string, skip func(string) bool, edit Edit) (Layer, error) {
	omitted := func(name string) bool {
		for name = path.Clean(name); name != "." && name != "/"; name = path.Dir(name) {
			if skip(name) {
				return true
			}
		}
		return false
	}
	layer, err := writeLayerFile(out, func(tw *tar.Writer) error {
		return l.walk(func(header *tar.Header, content io.Reader) error {
			if omitted(header.Name) {
				return nil
			}
			if header.Typeflag == tar.TypeLink && omitted(header.Linkname) {
				return fmt.Errorf("%s is a hard link to %s, which is left out: leave out both or neither", header.Name, header.Linkname)
			}
			err := tw.WriteHeader(header)
			if err == nil && edit != nil && header.Typeflag == tar.TypeReg {
				content, err = edit(header.Name, content)
			}
			if err == nil {
				_, err = io.Copy(tw, content)
			}
			return err
		})
	})
	layer.CreatedBy = l.CreatedBy
	return layer, err
}

// ReadFile returns the content of a regular file of the layer. The name has no leading slash. The error of a missing file wraps
// fs.ErrNotExist.
func (l Layer) ReadFile(name string) ([]byte, error) {
	var data []byte
	err := l.walk(func(header *tar.Header, content io.Reader) (err error) {
		if header.Name == name && header.Typeflag == tar.TypeReg {
			data, err = io.ReadAll(content)
		}
		return err
	})
	if err == nil && data == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, fmt.Errorf("read %s from layer %s: %w", name, l.Path, err)
	}
	return data, nil
}

// walk calls visit for each entry of the layer.
func (l Layer) walk(visit func(*tar.Header, io.Reader) error) error {
	file, err := os.Open(l.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	for tr := tar.NewReader(file); ; {
		header, err := tr.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := visit(header, tr); err != nil {
			return err
		}
	}
}
