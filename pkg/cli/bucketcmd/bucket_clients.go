package bucketcmd

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// printClientLines prints a shell script that sets up the user's S3 access on any machine, and lists the user's buckets with well-known
// clients. The script never passes the key as a program argument.
func printClientLines(w io.Writer, program string, u userOutput) {
	fmt.Fprintf(w, "# The S3 key of user %s. It is only shown once.\n", strings.Trim(fmt.Sprintf("%q", u.Name), `"`))
	fmt.Fprintf(w, "export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_DEFAULT_REGION=us-east-1 %s=%s\n",
		shell.Quote(u.AccessKey), shell.Quote(u.SecretKey), s3.ChecksumVariable, s3.ChecksumValue)
	at, err := url.Parse(u.Remote)
	if err != nil {
		return
	}
	if jsonrpc.IsLocal(at.Host) {
		fmt.Fprintf(w, "# The gateway is only reachable from this machine. To let other machines connect, run: %s up --s3-listen 0.0.0.0:7480\n",
			program)
	}
	ca := ""
	if pem, err := os.ReadFile(u.CA); err == nil {
		sum := sha256.Sum256(pem)
		ca = fmt.Sprintf("~/holdfast-ca-%x.crt", sum[:4]) // a client may use several clusters
		fmt.Fprintf(w, "cat > %s <<'END'\n%s\nEND\n", ca, strings.TrimSpace(string(pem)))
	} else if u.CA != "" {
		ca = shell.Quote(u.CA)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(clientLines(at, ca), "\n"))
}

// clientLines returns commands that list a user's buckets, using the key in the environment. The CA file must already be quoted for a
// shell. If it is "", the commands use the machine's own CAs.
func clientLines(at *url.URL, ca string) []string {
	quotedTrust := func(format string) string {
		if ca == "" {
			return ""
		}
		return fmt.Sprintf(format, ca)
	}
	quotedSSL := " --no-ssl"
	if at.Scheme == "https" {
		quotedSSL = " --ssl"
	}
	quotedURL, quotedHost := shell.Quote(at.String()), shell.Quote(at.Host)
	return []string{
		"aws --endpoint-url " + quotedURL + quotedTrust(" --ca-bundle %s") + " s3 ls",
		quotedTrust("SSL_CERT_FILE=%s ") + "MC_HOST_holdfast=" + at.Scheme + "://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@" +
			quotedHost + " mc ls holdfast",
		"s3cmd --host " + quotedHost + " --host-bucket " + quotedHost + quotedSSL + quotedTrust(" --ca-certs %s") + " ls",
		"rclone lsd :s3: --s3-provider Ceph --s3-env-auth --s3-endpoint " + quotedURL + quotedTrust(" --ca-cert %s"),
	}
}
