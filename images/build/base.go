package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/images/archive"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// omittedPaths and emptiedDirs list the content that the base layer omits: package caches, documentation, and runtime directories. The
// directories in emptiedDirs are kept, but without their contents.
var (
	omittedPaths = map[string]bool{
		"usr/share/man": true, "usr/share/info": true, "usr/share/locale": true,
		"etc/apt/apt.conf.d/99mmdebstrap": true, // holds mmdebstrap's apt options, which image users must not see
	}
	emptiedDirs = map[string]bool{
		"proc": true, "sys": true, "dev": true, "run": true, "tmp": true,
		"var/cache/apt": true, "var/lib/apt/lists": true, "var/log": true,
	}
)

// isOmitted reports whether the base layer omits a path. Of each package's documentation, the license stays.
func isOmitted(name string) bool {
	return omittedPaths[name] || emptiedDirs[path.Dir(name)] || path.Dir(path.Dir(name)) == "usr/share/doc" && path.Base(name) != "copyright"
}

// baseBuilder builds the Debian base layer on which the programs are installed.
type baseBuilder struct {
	runner   command.Runner
	log      *slog.Logger
	cache    string
	host     string // this machine's Debian release
	release  int    // of Ceph
	suite    string // the Debian release that ships that Ceph release
	arch     string // amd64 or arm64; Go and Debian use the same names
	snapshot string // a time of Debian's snapshot archive; empty for the current packages of this machine's mirrors
	packages []string
}

// createdBy is the prefix of the layer's description in the image's history. The Debian suite is appended to it.
const createdBy = "mmdebstrap "

// base is the layer, and the version of Ceph in it.
type base struct {
	archive.Layer
	ceph config.Version
}

// layer returns the cached layer for the package list. It builds the layer if it is missing or older than maxAge (0: no limit). The
// packages of a snapshot never change, so its layer does not expire.
func (b baseBuilder) layer(ctx context.Context, maxAge time.Duration) (base, error) {
	if err := os.MkdirAll(b.cache, 0o755); err != nil {
		return base{}, fmt.Errorf("create image cache: %w", err)
	}
	file := filepath.Join(b.cache, "base-"+b.key()+".tar")
	unlock, err := lock(file + ".lock")
	if err != nil {
		return base{}, err
	}
	defer unlock()
	digestPath := strings.TrimSuffix(file, ".tar") + ".sha256"
	if created, err := os.Stat(file); err == nil && (maxAge == 0 || b.snapshot != "" || time.Since(created.ModTime()) < maxAge) {
		recorded, err := os.ReadFile(digestPath)
		if err == nil {
			digest, version, _ := strings.Cut(string(recorded), "\n")
			ceph, err := config.ParseVersion(version)
			return base{archive.Layer{Path: file, Digest: digest, CreatedBy: createdBy + b.suite}, ceph}, err
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return base{}, fmt.Errorf("read cached digest: %w", err)
		}
	}
	root, err := os.MkdirTemp(b.cache, "root-")
	if err != nil {
		return base{}, fmt.Errorf("create directory of the base system: %w", err)
	}
	defer os.RemoveAll(root)
	if err := b.checkEmulation(ctx); err != nil {
		return base{}, err
	}
	if err := b.bootstrap(ctx, root, "minbase"); err != nil {
		return base{}, err
	}
	version, err := b.runner.Run(ctx, command.Cmd{Name: "chroot", Args: []string{root, "ceph-mon", "--version"}})
	if err != nil {
		return base{}, fmt.Errorf("read the version of Ceph in the base system: %w", err)
	}
	ceph, err := config.ParseVersion(string(version.Stdout))
	if err == nil && ceph.Major != b.release {
		err = fmt.Errorf("%s has Ceph %s, but Ceph %d was requested", b.suite, ceph, b.release)
	}
	if err != nil {
		return base{}, err
	}
	layer, err := archive.LayerFromDir(file+".new", root, isOmitted)
	if err != nil {
		return base{}, err
	}
	// The digest file is removed first and written last. If it exists, the layer is therefore complete and has that digest.
	if err := errors.Join(os.RemoveAll(digestPath), os.Rename(layer.Path, file)); err != nil {
		return base{}, fmt.Errorf("store base layer: %w", err)
	}
	if err := os.WriteFile(digestPath, append([]byte(layer.Digest+"\n"), version.Stdout...), 0o644); err != nil {
		return base{}, fmt.Errorf("store digest of base layer: %w", err)
	}
	layer.Path, layer.CreatedBy = file, createdBy+b.suite
	return base{layer, ceph}, nil
}

// lock prevents other processes from building the same layer until unlock is called.
func lock(path string) (unlock func(), err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("lock the image cache: %w", err)
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock the image cache: %w", err)
	}
	return func() {
		_ = unix.Flock(int(file.Fd()), unix.LOCK_UN) // a forked child shares the lock until it calls exec
		file.Close()
	}, nil
}

// bootstrap installs the packages under root, including security updates. The variant is mmdebstrap's.
func (b baseBuilder) bootstrap(ctx context.Context, root, variant string) error {
	if os.Geteuid() != 0 {
		return errors.New("the base layer of the image is built by mmdebstrap, which needs root: run as root")
	}
	sources, err := b.sources(ctx)
	if err != nil {
		return err
	}
	options, err := b.options(ctx)
	if err != nil {
		return err
	}
	defer os.Remove(options)
	b.log.Info("installing packages", "suite", b.suite, "architecture", b.arch, "packages", len(b.selected()))
	_, err = b.runner.Run(ctx, command.Cmd{Name: "mmdebstrap", Env: b.emulation(), Stdin: strings.NewReader(sources), Args: []string{
		"--verbose", "--variant=" + variant, "--architectures=" + b.arch, "--aptopt=" + options, "--include=" + strings.Join(b.selected(), ","),
		b.suite, root, "-",
	}})
	if exit, ok := errors.AsType[*command.ExitError](err); ok { // only the verbose output has apt's reason, near its end
		lines := strings.Split(exit.Stderr, "\n")
		exit.Stderr = strings.Join(lines[max(0, len(lines)-20):], "\n")
	}
	if err != nil {
		return fmt.Errorf("build the base system (apt-get install mmdebstrap, if it is missing): %w", err)
	}
	return nil
}

// aptSettings matches apt's download settings: a proxy, retries, and tolerance for an outdated mirror. tests/debian-root.sh passes the
// same file to `grep -E`.
//
//go:embed apt-settings.pattern
var aptSettings string

var aptAcquirePattern = regexp.MustCompile("(?m)" + strings.TrimSpace(aptSettings))

// options writes this machine's apt download settings to a file for the base system's apt. The file may contain a proxy's password.
func (b baseBuilder) options(ctx context.Context) (path string, err error) {
	result, err := b.runner.Run(ctx, command.Cmd{Name: "apt-config", Args: []string{"dump"}})
	if err != nil {
		return "", fmt.Errorf("read apt's settings: %w", err)
	}
	file, err := os.CreateTemp(b.cache, "apt-")
	if err != nil {
		return "", fmt.Errorf("store apt's settings: %w", err)
	}
	_, err = file.Write(append(bytes.Join(aptAcquirePattern.FindAll(result.Stdout, -1), []byte("\n")), '\n'))
	return file.Name(), errors.Join(err, file.Close())
}

// snapshotSources returns a sources.list for the packages that Debian had at a time. The Release files of a snapshot have expired, but
// apt still verifies their signatures.
func snapshotSources(suite, at string) (string, error) {
	if _, err := time.Parse("20060102T150405Z", at); err != nil {
		return "", fmt.Errorf("snapshot %q is not a time in UTC such as 20260131T000000Z", at)
	}
	const line = "deb [signed-by=" + keyring + " check-valid-until=no] http://snapshot.debian.org/archive/%s/%s/ %s main\n"
	return fmt.Sprintf(line, "debian", at, suite) + fmt.Sprintf(line, "debian", at, suite+"-updates") +
		fmt.Sprintf(line, "debian-security", at, suite+"-security"), nil
}

// sources returns a sources.list for the suite, its updates and its security updates, from the snapshot or this machine's mirrors.
func (b baseBuilder) sources(ctx context.Context) (string, error) {
	if b.snapshot != "" {
		return snapshotSources(b.suite, b.snapshot)
	}
	result, err := b.runner.Run(ctx, command.Cmd{Name: "apt-get", Args: []string{
		"indextargets", "--format", "$(RELEASE)|$(COMPONENT)|$(REPO_URI)", "Created-By: Packages", "Origin: Debian",
	}})
	if err != nil {
		return "", fmt.Errorf("read apt's mirrors: %w", err)
	}
	var list strings.Builder
	suite := false
	for line := range strings.Lines(string(result.Stdout)) {
		fields := strings.SplitN(strings.TrimSpace(line), "|", 3)
		if len(fields) != 3 || fields[1] != "main" || !slices.Contains([]string{b.host, b.host + "-updates", b.host + "-security"}, fields[0]) {
			continue
		}
		suite = suite || fields[0] == b.host
		fmt.Fprintf(&list, "deb [signed-by=%s] %s %s main\n", keyring, fields[2], b.suite+strings.TrimPrefix(fields[0], b.host))
	}
	if !suite {
		return "", fmt.Errorf("apt has no mirror for %s main on this machine: add one to its sources and run apt-get update", b.host)
	}
	return list.String(), nil
}

// selected returns the names of the packages to install. "[ARCH]" and "[SUITE]" after a name limit it to that architecture and suite.
func (b baseBuilder) selected() []string {
	var names []string
	for _, entry := range b.packages {
		fields := strings.Fields(entry)
		if !slices.ContainsFunc(fields[1:], func(limit string) bool { return limit != "["+b.arch+"]" && limit != "["+b.suite+"]" }) {
			names = append(names, fields[0])
		}
	}
	return names
}

func (b baseBuilder) key() string {
	sum := sha256.Sum256([]byte(createdBy + b.arch + "\n" + b.suite + b.snapshot + "\n" + strings.Join(b.selected(), "\n") +
		fmt.Sprint(omittedPaths, emptiedDirs)))
	return hex.EncodeToString(sum[:8])
}

// readList reads one entry per line; "#" starts a comment.
func readList(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read list: %w", err)
	}
	var entries []string
	for line := range strings.Lines(string(data)) {
		line, _, _ = strings.Cut(line, "#")
		if name := strings.TrimSpace(line); name != "" {
			entries = append(entries, name)
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("list %s is empty", path)
	}
	return entries, nil
}

// suites maps each Ceph release to the Debian release that ships it.
var suites = map[int]string{16: "bookworm", 18: "trixie", 20: "forky"}

// suiteOf returns the Debian release that ships the given Ceph release. Programs built on this machine run on newer Debian releases, but
// not on older ones.
func suiteOf(release int, host string) (string, error) {
	if suites[release] == "" {
		return "", fmt.Errorf("there is no image with Ceph %d: want 16, 18 or 20", release)
	}
	for at, suite := range suites {
		if suite == host && release < at {
			return "", fmt.Errorf("an image with Ceph %d must be built on Debian %s or older: binaries built on %s do not run in that image",
				release, suites[release], host)
		}
	}
	return suites[release], nil
}

// keyring has the keys of all of Debian's releases.
const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// hostSuite returns the Debian release of this machine.
func hostSuite(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the system's release: %w", err)
	}
	scanner := bufio.NewScanner(bytes.NewReader(data))
	for scanner.Scan() {
		if name, ok := strings.CutPrefix(scanner.Text(), "VERSION_CODENAME="); ok && name != "" {
			return strings.Trim(name, `"`), nil
		}
	}
	return "", fmt.Errorf("%s has no VERSION_CODENAME: the image must be built on Debian", path)
}
