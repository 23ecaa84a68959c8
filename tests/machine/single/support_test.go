package single

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/supportarchive"
)

// TestSupportArchiveHasNoSecret also covers `holdfast ceph`, `rbd` and `rados`, because it uses them to set up the cluster.
func TestSupportArchiveHasNoSecret(t *testing.T) {
	c := newCluster(t)
	c.must("up", "--osds", "1", "--osd-size", "1GiB", "--s3")
	t.Run("Ceph's programs get input and return their exit status", func(t *testing.T) {
		c.tool(t, "some text", "rados", "--pool=rbd", "put", "object", "-")
		if got := c.tool(t, "", "rados", "--pool=rbd", "get", "object", "-"); got != "some text" {
			t.Errorf("read %q", got)
		}
		var exit *exec.ExitError
		if err := c.command(c.holdfast, "--data-dir", c.dir, "rbd", "--", "info", "none").Run(); !errors.As(err, &exit) || exit.ExitCode() != 2 {
			t.Errorf("rbd info of a missing image: %v, want ENOENT", err)
		}
	})
	secrets := c.collectSecrets(t)
	var leaked strings.Builder // as a daemon with a raised debug level might log them
	for secret, what := range secrets {
		if what == "a cephx key" || what == "the passphrase" || what == "a join token" || what == "a dm-crypt key" {
			leaked.WriteString("read " + secret + " from " + base64.StdEncoding.EncodeToString([]byte(secret)) + "\n")
		}
	}
	if err := os.WriteFile(filepath.Join(c.dir, "log", "leaky.log"), []byte(leaked.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	always := map[string]string{
		"versions/holdfast.txt": "holdfast ", "versions/ceph.txt": "ceph version", "versions/kernel.txt": "Linux", "status.json": `"verdict"`,
		"inventory/disks.json": `"disks"`, "logs/holdfastd.log": "", "logs/leaky.log": "read [removed] from [removed]", "cluster.json": "fsid",
	}
	archive := func(t *testing.T) (supportarchive.Files, string) {
		path := filepath.Join(t.TempDir(), "report.tar.gz")
		output := c.must("support", path)
		files := supportarchive.Read(t, path)
		files.Require(t, always)
		files["the terminal"] = output
		files.RequireWithout(t, secrets)
		return files, output
	}
	t.Run("while the cluster runs", func(t *testing.T) {
		files, output := archive(t)
		t.Log(output)
		files.Require(t, map[string]string{
			"ceph/osd-dump.json": `"pools"`, "ceph/osd-crush-dump.json": `"buckets"`, "ceph/pg-dump.json": `"pg_stats"`, "plans.json": "[",
			"ceph/mon.a-status.json": "leader", "ceph/config-dump.json": "rgw_keystone_admin_password", "coordinators/status.json": "leader",
		})
	})
	t.Run("while the cluster is down", func(t *testing.T) {
		c.must("down")
		files, _ := archive(t)
		const missing = "ceph/status.json: the cluster is not running"
		files.Require(t, map[string]string{"MISSING.txt": missing, "the terminal": missing, "status.txt": "HF-CLUSTER-DOWN"})
		c.refused([]string{"is not running"}, "ceph", "status")
	})
}

// tool runs `holdfast ceph`, `rbd` or `rados`, and returns the standard output.
func (c *cluster) tool(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	cmd := c.command(c.holdfast, append([]string{"--data-dir", c.dir, name, "--"}, args...)...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	cmd.Env = append(os.Environ(), "CEPH_CONF=/dev/null", "CEPH_ARGS=--id=stranger") // as if the shell were set up for another cluster
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, &stderr)
	}
	return string(out)
}

// collectSecrets gives the cluster a secret of each kind, and returns all its secrets with their descriptions.
func (c *cluster) collectSecrets(t *testing.T) map[string]string {
	t.Helper()
	// An encrypted OSD would need device-mapper, so the test only stores such an OSD's key. Both commands appear in the monitor's audit
	// log.
	dmCrypt, password := base64.StdEncoding.EncodeToString([]byte(rand.Text()+rand.Text())), "a password of "+strings.ToLower(rand.Text())
	c.tool(t, "", "ceph", "config-key", "set", "dm-crypt/osd/0/luks", dmCrypt)
	c.tool(t, "", "ceph", "config", "set", "client", "rgw_keystone_admin_password", password)
	secrets := map[string]string{dmCrypt: "a dm-crypt key", password: "a password in Ceph's configuration"}

	phrase, file := "correct horse battery staple", filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(phrase), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("volume", "change-passphrase", "--passphrase-file", file)
	c.must("coordinator", "token", "create", "--name", "n7", "--out", file)
	token, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	secrets[phrase], secrets[strings.TrimSpace(string(token))] = "the passphrase", "a join token"

	user, err := c.command(c.holdfast, "--data-dir", c.dir, "bucket", "user", "create", "photos", "-o", "json").Output()
	if err != nil || !addS3Key(secrets, user) {
		t.Fatalf("no S3 key: %v", err)
	}
	for _, key := range supportarchive.KeysIn(c.tool(t, "", "ceph", "auth", "ls")) {
		secrets[key] = "a cephx key"
	}
	if out, err := c.command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nas", "-addext",
		"subjectAltName=DNS:nas.example.org", "-out", file+".crt", "-keyout", file+".key").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.must("ui", "certificate", "--cert", file+".crt", "--key", file+".key")
	c.addStoredSecrets(t, secrets)
	return secrets
}

func addS3Key(secrets map[string]string, data []byte) bool {
	var key struct {
		ID     string `json:"access_key"`
		Secret string `json:"secret_key"`
	}
	if json.Unmarshal(data, &key) != nil || key.Secret == "" {
		return false
	}
	secrets[key.ID], secrets[key.Secret] = "an S3 access key", "an S3 secret key"
	return true
}

// addStoredSecrets adds the keys in all small files of the data directory.
func (c *cluster) addStoredSecrets(t *testing.T, secrets map[string]string) {
	t.Helper()
	private, s3 := 0, 0
	err := filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil // daemons remove files meanwhile
		}
		if info, err := entry.Info(); err != nil || info.Size() > 16<<10 {
			return nil // as above
		}
		data, _ := os.ReadFile(path)
		private += strings.Count(string(data), "PRIVATE KEY-----") / 2
		for _, key := range supportarchive.KeysIn(string(data)) {
			if secrets[key] == "" {
				secrets[key] = "a key of " + path
			}
		}
		if addS3Key(secrets, data) {
			s3++
		}
		if strings.HasSuffix(path, ".passphrase.old") {
			secrets[string(data)] = "the previous passphrase"
		}
		return nil
	})
	if err != nil || private < 3 || s3 == 0 || len(secrets) < 20 {
		t.Fatalf("found only %d secrets, with %d private keys and %d S3 keys: %v", len(secrets), private, s3, err)
	}
}
