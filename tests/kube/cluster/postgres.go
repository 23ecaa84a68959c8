package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/holdfast-storage/holdfast/images/archive"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// PostgresImage has this machine's PostgreSQL, its user 999, and busybox as /bin/sh.
const PostgresImage = "docker.io/library/postgres:debian"

var libraryPath = regexp.MustCompile(`(/\S+) \(0x`)

// AddPostgres imports PostgresImage into all nodes.
func (c *Cluster) AddPostgres(ctx context.Context) error {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(servers) == 0 {
		return errors.New("the package postgresql is not installed: run tests/deps.sh")
	}
	home := filepath.Dir(filepath.Dir(servers[0]))
	paths := []string{"/bin/busybox", home + "/lib/plpgsql.so", home + "/lib/dict_snowball.so", home + "/lib/amcheck.so"}
	var programs []string
	var links []archive.Link
	for _, name := range []string{"postgres", "initdb", "psql", "pg_isready", "pg_amcheck"} {
		programs, links = append(programs, home+"/bin/"+name), append(links, archive.Link{Target: "/bin/" + name, To: home + "/bin/" + name})
	}
	for _, applet := range []string{"sh", "chmod", "dd", "mv", "rm", "sleep", "sync", "timeout", "usleep", "wget"} {
		links = append(links, archive.Link{Target: "/bin/" + applet, To: "busybox"})
	}
	listed, err := c.Runner.Run(ctx, command.Cmd{Name: "ldd", Args: programs})
	for _, match := range libraryPath.FindAllStringSubmatch(string(listed.Stdout), -1) {
		paths = append(paths, match[1])
	}
	err = errors.Join(err, filepath.WalkDir("/usr/share/postgresql/"+filepath.Base(home), func(path string, _ fs.DirEntry, err error) error {
		if info, failed := os.Stat(path); failed == nil && info.Mode().IsRegular() {
			paths = append(paths, path)
		}
		return err
	}))
	if err != nil {
		return fmt.Errorf("list the files of PostgreSQL: %w", err)
	}
	files := []archive.File{{Target: "/etc/passwd", Data: []byte("postgres:x:999:999::/:/bin/sh\n"), Mode: 0o644}}
	for _, path := range append(paths, programs...) {
		files = append(files, archive.File{Target: path, Source: path, Mode: 0o755})
	}
	layerFile, file := filepath.Join(c.Dir, "postgres.layer"), filepath.Join(c.Dir, "postgres.tar")
	layer, err := archive.LayerFromFiles(layerFile, files, links)
	if err == nil {
		err = errors.Join(archive.WriteFile(file, archive.Image{Name: PostgresImage, Layers: []archive.Layer{layer}}), os.Remove(layerFile))
	}
	if err != nil {
		return fmt.Errorf("build the image %s: %w", PostgresImage, err)
	}
	return c.importOnce(ctx, file)
}
