package rescue

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
)

// sendDatabase sends the monitors' database as a tar archive. A truncated archive has no end mark, so the reader starts over.
func (n *Node) sendDatabase(w http.ResponseWriter) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := os.Stat(n.scratch(collectedMark)); err != nil {
		http.Error(w, "the node has no monitor database", http.StatusNotFound)
		return
	}
	archive := tar.NewWriter(w)
	if err := archive.AddFS(os.DirFS(n.scratch(databaseDir))); err != nil {
		return
	}
	_ = archive.Close()
}

// database fetches the monitors' database into a directory.
func (c *Client) database(ctx context.Context, dir string) error {
	response, err := c.rpc.Open(ctx, http.MethodGet, pathDatabase, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("open the directory of the monitor database: %w", err)
	}
	defer func() { _ = root.Close() }()
	archive := tar.NewReader(response.Body)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the database: %w", err)
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}
		if err := unpack(root, header.Name, archive); err != nil {
			return fmt.Errorf("write the database: %w", err)
		}
	}
}

func unpack(root *os.Root, name string, from io.Reader) error {
	if err := root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	file, err := root.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Close())
}
