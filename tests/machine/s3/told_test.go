package s3

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testList checks the gateway's entire content, so it runs before any other test creates a bucket.
func testList(t *testing.T, b *bed) {
	other := b.newUser(t, "ann")
	letters, notes := b.bucket(t, "letters", "--quota", "1MiB"), "notes"
	b.must(t, "bucket", "create", notes, "--user", other.Name)
	put(t, b.user.client(), letters, "first", strings.Repeat("x", 1<<10)) // not multiples of 4 KiB: Ceph also reports sizes rounded to blocks
	put(t, b.user.client(), letters, "second", strings.Repeat("x", 5<<10))
	put(t, other.client(), &notes, "third", strings.Repeat("x", 3<<10))
	const header, first, second = "NAME USER OBJECTS STORED QUOTA", "letters photos 2 6 KiB 1 MiB", "notes ann 1 3 KiB none"
	for command, want := range map[string][]string{"bucket list": {header, first, second}, "bucket list --user ann": {header, second}} {
		var got []string
		for line := range strings.Lines(b.must(t, strings.Fields(command)...)) {
			got = append(got, strings.Join(strings.Fields(line), " "))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s prints %q, want %q", command, got, want)
		}
	}
	type row struct {
		Name, Owner, URL string
		Objects, Bytes   int64
		Quota            int64 `json:"quota_bytes"`
	}
	var got []row
	must(t, jsonInto(b.must(t, "bucket", "list", "-o", "json"), &got))
	if want := []row{
		{"letters", "photos", b.user.Endpoint + "/letters", 2, 6 << 10, 1 << 20}, {"notes", "ann", b.user.Endpoint + "/notes", 1, 3 << 10, 0},
	}; !slices.Equal(got, want) {
		t.Errorf("the list in JSON is %+v, want %+v", got, want)
	}
}

// testCounts compares the status with the bucket list, whose figures testList checks. It runs after testDelete, which has already waited
// for a new count.
func testCounts(t *testing.T, b *bed) {
	eventually(t, "a status with the sums of all buckets", func() (bool, string) {
		var list []struct{ Objects, Bytes int64 }
		must(t, jsonInto(b.must(t, "bucket", "list", "-o", "json"), &list))
		var objects, bytes int64
		for _, bucket := range list {
			objects, bytes = objects+bucket.Objects, bytes+bucket.Bytes
		}
		now, text := b.status(t), b.must(t, "status")
		line := regexp.MustCompile(fmt.Sprintf(`: %d buckets with %d objects, [0-9.]+ [KMG]iB`, len(list), objects))
		return now.Buckets == len(list) && now.Objects == objects && now.Bytes == bytes && line.MatchString(text), fmt.Sprintf("%+v\n%+v\n%s",
			list, now, text)
	})
}

// testClientLines uploads with the printed command lines, in an empty home directory and without the cluster's files. `make deps` installs
// neither aws nor mc, so the lines for those clients are only compared with lines that are known to work. If you change either line, test
// it by setting HOLDFAST_S3_CLIENTS="aws mc".
func testClientLines(t *testing.T, b *bed) {
	scheme, _, _ := strings.Cut(b.status(t).URL, "://")
	name := "lines-" + scheme
	endpoint := b.newUser(t, name).Remote
	host := strings.TrimPrefix(endpoint, scheme+"://")
	printed := b.must(t, "bucket", "user", "rotate", name)
	setup, commands, _ := strings.Cut(printed, "\n\n")
	lines := strings.Split(strings.TrimSpace(commands), "\n")
	want := []string{
		"aws --endpoint-url http://" + host + " s3 ls",
		"MC_HOST_holdfast=http://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@" + host + " mc ls holdfast",
	}
	if scheme == "https" {
		ca := regexp.MustCompile(`~/\S+\.crt`).FindString(setup)
		want[0] = "aws --endpoint-url https://" + host + " --ca-bundle " + ca + " s3 ls"
		want[1] = "SSL_CERT_FILE=" + ca + " " + strings.Replace(want[1], "http:", "https:", 1)
	}
	script := regexp.MustCompile(`(?m)^#.*$`).ReplaceAllString(printed, "") // comments are for the cluster's administrator
	if len(lines) != 4 || !slices.Equal(lines[:2], want) || !strings.Contains(setup, " AWS_REQUEST_CHECKSUM_CALCULATION=when_required") ||
		strings.Contains(script, b.dir) || scheme == "https" && strings.Contains(printed, "127.0.0.1") {
		t.Fatalf("want %q and nothing that only this machine has, got:\n%s", want, printed)
	}
	b.must(t, "bucket", "create", name, "--user", name)
	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, []byte(strings.Repeat("x", 20<<20)), 0o600))
	for program, upload := range map[string]string{
		"aws":    strings.Replace(lines[0], "s3 ls", "s3 cp --quiet "+file+" s3://"+name+"/aws", 1),
		"mc":     strings.Replace(lines[1], "ls holdfast", "cp "+file+" holdfast/"+name+"/mc", 1),
		"s3cmd":  strings.TrimSuffix(lines[2], "ls") + "put " + file + " s3://" + name + "/s3cmd",
		"rclone": strings.Replace(lines[3], "lsd :s3:", "copyto "+file+" :s3:"+name+"/rclone", 1),
	} {
		if !slices.Contains(strings.Fields("s3cmd rclone "+os.Getenv("HOLDFAST_S3_CLIENTS")), program) {
			continue
		}
		list := strings.TrimSuffix(lines[2], "ls") + "ls s3://" + name + "/" + program
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", setup+"\n"+upload+"\n"+list)
		cmd.Env = user{}.environment(t)
		out, err := cmd.CombinedOutput()
		t.Logf("%s\n%s", upload, out)
		if err != nil || !strings.Contains(string(out), fmt.Sprint(20<<20, "  s3://", name, "/", program)) {
			t.Errorf("%s does not upload: %v", program, err)
		}
	}
}
