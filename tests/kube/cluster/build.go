package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Versions of the cluster's components; the modules under tests/kube pin them.
const (
	kubernetesVersion  = "1.36.3"
	provisionerVersion = "v6.4.1"
	attacherVersion    = "v4.13.1"
	resizerVersion     = "v2.3.1"
	snapshotterVersion = "v8.7.1"
	metadataVersion    = "v1.0.0"
	registryVersion    = "3.2.0"
)

// condaVersion is the newest Kubernetes on conda-forge.
const condaVersion = "1.34.3"

// usesConda reports whether Kubernetes is installed from conda-forge instead of being built. Its specs need their own version.
func usesConda() bool {
	_, err := exec.LookPath("micromamba")
	return err == nil && os.Getenv("HOLDFAST_CONFORMANCE") == ""
}

// program returns the path of a built program.
func (c *Cluster) program(name string) string { return filepath.Join(c.programDir(), name) }

// programDir is named after a hash of the programs' sources, so that a change causes a rebuild and an older checkout still finds its own
// build.
func (c *Cluster) programDir() string {
	digest := sha256.New()
	for _, source := range []string{"build/go.sum", "build/tools.go", "registry/go.sum", "sidecars/go.sum", "snapshotmetadata/go.sum"} {
		data, err := os.ReadFile(filepath.Join(c.Repo, "tests/kube", source))
		if err != nil {
			data = []byte(err.Error())
		}
		digest.Write(data)
	}
	version := kubernetesVersion
	if usesConda() {
		version = condaVersion
	}
	return filepath.Join(c.Cache, "kube-"+version+"-"+hex.EncodeToString(digest.Sum(nil)[:6]))
}

// build gets the cluster's programs once, and builds the tests' helper and backup client every time.
func (c *Cluster) build(ctx context.Context) error {
	for _, dir := range []string{c.programDir(), c.Dir} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create program directory: %w", err)
		}
	}
	if err := c.linkPrograms(); err != nil {
		return err
	}
	if err := c.goBuild(ctx, "", "-o", c.program("hfkube"), "./tests/kube/hfkube"); err != nil {
		return err
	}
	if err := c.goBuild(ctx, "tests/kube/snapshotmetadata", "-ldflags", "-s -w", "-o", c.program("changed-blocks"),
		"./changed-blocks"); err != nil {
		return err
	}
	stamp := c.program("complete")
	if _, err := os.Stat(stamp); err == nil {
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look at built programs: %w", err)
	}
	if err := c.getKubernetes(ctx); err != nil {
		return err
	}
	if err := c.buildOthers(ctx); err != nil {
		return err
	}
	if err := os.WriteFile(stamp, nil, 0o644); err != nil {
		return fmt.Errorf("mark programs as built: %w", err)
	}
	return nil
}

// linkPrograms points the symlink Dir/bin at the programs.
func (c *Cluster) linkPrograms() error {
	link := filepath.Join(c.Dir, "bin")
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("link to the programs: %w", err)
	}
	if err := os.Symlink(c.programDir(), link); err != nil {
		return fmt.Errorf("link to the programs: %w", err)
	}
	return nil
}

// Build builds the programs without starting anything, and links Dir/bin to them.
func (c *Cluster) Build(ctx context.Context) error { return c.build(ctx) }

// kubernetesFlags returns the linker flags that set the version that the Kubernetes programs report.
func kubernetesFlags() string {
	const version = "k8s.io/component-base/version"
	major, rest, _ := strings.Cut(kubernetesVersion, ".")
	minor, _, _ := strings.Cut(rest, ".")
	return fmt.Sprintf("-s -w -X %[1]s.gitVersion=v%[2]s -X %[1]s.gitMajor=%[3]s -X %[1]s.gitMinor=%[4]s -X %[1]s.gitTreeState=clean",
		version, kubernetesVersion, major, minor)
}

func (c *Cluster) getKubernetes(ctx context.Context) error {
	names := []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"}
	if usesConda() {
		return c.installKubernetes(ctx, names)
	}
	c.Log.Info("building Kubernetes, which takes about ten minutes", "version", kubernetesVersion, "dir", c.programDir())
	arguments := []string{"-ldflags", kubernetesFlags(), "-o", c.programDir() + "/"}
	for _, name := range names {
		arguments = append(arguments, "k8s.io/kubernetes/cmd/"+name)
	}
	return c.goBuild(ctx, "tests/kube/build", arguments...)
}

func (c *Cluster) installKubernetes(ctx context.Context, names []string) error {
	c.Log.Info("installing Kubernetes from conda-forge", "version", condaVersion, "dir", c.programDir())
	work, err := os.MkdirTemp(c.programDir(), "conda")
	if err != nil {
		return fmt.Errorf("install Kubernetes: %w", err)
	}
	defer os.RemoveAll(work)
	arguments := []string{"create", "--quiet", "--yes", "--prefix", filepath.Join(work, "env"), "--channel", "conda-forge"}
	for _, part := range []string{"server", "node", "client"} {
		arguments = append(arguments, "kubernetes-"+part+"="+condaVersion)
	}
	_, err = c.Runner.Run(ctx, command.Cmd{Name: "micromamba", Args: arguments})
	for _, name := range names {
		if err == nil {
			err = os.Rename(filepath.Join(work, "env", "bin", name), c.program(name))
		}
	}
	if err != nil {
		return fmt.Errorf("install Kubernetes: %w", err)
	}
	return nil
}

// buildOthers builds the programs of which neither Debian nor conda-forge has a recent version.
func (c *Cluster) buildOthers(ctx context.Context) error {
	c.Log.Info("building etcd, the sidecars and the registry, which takes several minutes", "dir", c.programDir())
	for name, source := range map[string]string{"pause": "./pause", "etcd": "go.etcd.io/etcd/server/v3"} {
		if err := c.goBuild(ctx, "tests/kube/build", "-ldflags", "-s -w", "-o", c.program(name), source); err != nil {
			return err
		}
	}
	// The sidecars have their own module, because they need newer libraries than Kubernetes.
	if err := c.goBuild(ctx, "tests/kube/sidecars", "-ldflags", "-s -w", "-o", c.programDir()+"/", "tool"); err != nil {
		return err
	}
	if err := c.goBuild(ctx, "tests/kube/snapshotmetadata", "-ldflags", "-s -w", "-o", c.programDir()+"/",
		"github.com/kubernetes-csi/external-snapshot-metadata/cmd/csi-snapshot-metadata"); err != nil {
		return err
	}
	return c.goBuild(ctx, "tests/kube/registry", "-ldflags", "-s -w", "-o", c.program("registry"),
		"github.com/distribution/distribution/v3/cmd/registry")
}

func (c *Cluster) goBuild(ctx context.Context, dir string, arguments ...string) error {
	_, err := c.Runner.Run(ctx, command.Cmd{
		Name: "go", Args: append([]string{"build", "-trimpath"}, arguments...),
		Dir: filepath.Join(c.Repo, dir), Env: []string{"CGO_ENABLED=0", "GOFLAGS=-buildvcs=false"},
	})
	if err != nil {
		return fmt.Errorf("build the programs of the test cluster: %w", err)
	}
	return nil
}
