package s3

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testList knows all that the gateway holds, so it runs before any other test makes a bucket.
func testList(t *testing.T, b *bed) {
	other := b.newUser(t, "ann")
	letters, notes := b.bucket(t, "letters", "--quota", "1MiB"), "notes"
	b.must(t, "bucket", "create", notes, "--user", other.Name)
	put(t, b.user.client(), letters, "first", strings.Repeat("x", 1<<10)) // no multiples of 4 KiB: Ceph also has sizes that it rounds to blocks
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
	if want := []row{{"letters", "photos", b.user.Endpoint + "/letters", 2, 6 << 10, 1 << 20}, {"notes", "ann", b.user.Endpoint + "/notes", 1, 3 << 10, 0}}; !slices.Equal(got, want) {
		t.Errorf("the list in JSON is %+v, want %+v", got, want)
	}
}

// testCounts compares the status with the list, whose figures testList checks. It follows testDelete, which has waited for a new count already.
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
		return now.Buckets == len(list) && now.Objects == objects && now.Bytes == bytes && line.MatchString(text), fmt.Sprintf("%+v\n%+v\n%s", list, now, text)
	})
}

// testClientLines compares the lines for aws and mc with lines that are known to work. `make deps` installs neither program. If you change a line,
// install both, and run it by HOLDFAST_S3_CLIENTS="aws mc".
func testClientLines(t *testing.T, b *bed) {
	now := b.status(t)
	scheme, host, _ := strings.Cut(now.URL, "://")
	want := map[string]string{
		"aws": "aws --endpoint-url http://" + host + " s3 ls",
		"mc":  "MC_HOST_holdfast=http://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@" + host + " mc ls holdfast",
	}
	if scheme == "https" {
		want["aws"] = "aws --endpoint-url https://" + host + " --ca-bundle " + now.CA + " s3 ls"
		want["mc"] = "SSL_CERT_FILE=" + now.CA + " MC_HOST_holdfast=https://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@" + host + " mc ls holdfast"
	}
	name := "lines-" + scheme
	lines := strings.Split(b.must(t, "bucket", "user", "create", name), "\n")
	export := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "export ") })
	if export < 0 || !slices.Contains(lines, want["aws"]) || !slices.Contains(lines, want["mc"]) {
		t.Fatalf("want a key and %q, got %q", want, lines)
	}
	b.must(t, "bucket", "create", name, "--user", name)
	for _, program := range strings.Fields(os.Getenv("HOLDFAST_S3_CLIENTS")) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", lines[export]+"\n"+want[program])
		cmd.Env = user{}.environment(t)
		out, err := cmd.CombinedOutput()
		t.Logf("%s\n%s", want[program], out)
		if err != nil || !strings.Contains(string(out), name) {
			t.Errorf("%s does not list the bucket %s: %v", program, name, err)
		}
	}
}
