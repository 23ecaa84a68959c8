package support

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestValuesThatAreNamedLikeSecretsAreRemoved(t *testing.T) {
	for _, text := range []string{
		`{"secret_key": "hunter two", "x": 1}`,
		`{"msg":"got {\"userKey\":\"hunter two\"}"}`,
		`{"AWS_ACCESS_KEY_ID":"hunter \" hunter"}`,
		"[{\n  \"section\": \"client\",\n  \"name\": \"rgw_keystone_admin_password\",\n  \"value\": \"hunter two\"\n}]",
		`{"env": [{"name":"VAULT_TOKEN","value":"hunter"}]}`,
		`{"kubectl.kubernetes.io/last-applied-configuration": "{\"spec\":{\"x\":\"hunter\"}}\n"}`,
		`{"args": ["--secret-key=hunter", "--token", "hunter-two"]}`,
		`cmd=[{"prefix": "config-key set", "key": "mgr/x", "val": "hunter two"}]: dispatch`,
		`cmd='[{"prefix":"config set","who":"mgr","name":"mgr/x","value":"hunter"}]': finished`,
		`mon_command([{prefix=config-key set, key=x, val=hunter two}] v 0)`,
		`GET /admin/user?access-key=hunter&secret-key=hunter&uid=x`,
		`Authorization: AWS4-HMAC-SHA256 Credential=hunter/20260101, Signature=hunter`,
		`Authorization: Bearer hunter-two`,
		`encryptionPassphrase: hunter-two`,
		`rgw ldap secret = hunter`,
		`dial https://user:hunter@vault.example`,
		`joining with holdfast-join-1.hunter_-x`,
		`eyJhbGciOiJSUzI1.hunter.hunter`,
		`hvs.hunterhunterhunterhunter`,
		"-----BEGIN EC PRIVATE KEY-----\nhunter\nhunter==\n-----END EC PRIVATE KEY-----\n",
		`{"pem": "-----BEGIN PRIVATE KEY-----\nhunter\nhunter"}`,
	} {
		got := newRedactor(nil).redact(text)
		if strings.Contains(got, "hunter") || !strings.Contains(got, removed) || json.Valid([]byte(text)) != json.Valid([]byte(got)) {
			t.Errorf("%s\nbecame\n%s", text, got)
		}
	}
}

func TestGeneratedKeysAreRemovedWithoutAName(t *testing.T) {
	r := newRedactor(nil)
	for range 500 {
		keys := []string{rand.Text(), rand.Text() + rand.Text()}
		for _, kind := range []config.KeyType{config.AES, config.AES256K} {
			key, err := config.NewKey(rand.Reader, time.Now(), kind)
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, key.Reveal(), strings.ReplaceAll(key.Reveal(), "/", `\/`), base64.StdEncoding.EncodeToString([]byte(key.Reveal())))
		}
		for _, key := range keys {
			if got, want := r.redact(`"a\n`+key+`" b`), `"a\n`+removed+`" b`; got != want {
				t.Fatalf("%s became %s", key, got)
			}
		}
	}
}

func TestWhatABugReportNeedsStays(t *testing.T) {
	for _, text := range []string{
		`{"secretName": "ceph-identity", "automountServiceAccountToken": false, "secret": {"defaultMode": 288}, "key": "keyring"}`,
		`"requiredDuringSchedulingIgnoredDuringExecution" CephFilesystemSubVolumeGroupStatus`,
		`/var/lib/holdfast/5c2f3f0e-8f0e-4b4e-9d53-0f2a1c7b6e11/mon.a /sys/devices/virtual/block/loop0/queue/rotational`,
		`/dev/disk/by-id/ata-WDC_WD40EFRX-68N32N0_WD-WCC7K1234567 serial BTWA12345678480FGN`,
		`sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08`,
		`read the passphrase: no such file or directory`,
		`AUTH_INSECURE_SERVICE_KEY_TYPE v2:10.0.0.1:3300/0`,
	} {
		if got := newRedactor(nil).redact(text); got != text {
			t.Errorf("%s\nbecame\n%s", text, got)
		}
	}
}

func FuzzAKnownSecretIsRemoved(f *testing.F) {
	f.Add("before ", ` after \`)
	f.Add(`{"token": "`, "\"}\n-----BEGIN PRIVATE KEY-----")
	const secret = "my own phrase"
	r := newRedactor([]storage.Secret{storage.NewSecret(secret + "\n"), {}})
	f.Fuzz(func(t *testing.T, before, after string) {
		for _, form := range []string{secret, base64.RawStdEncoding.EncodeToString([]byte(secret))} {
			if got := r.redact(before + form + after); strings.Contains(got, form) {
				t.Errorf("the secret remains in %q", got)
			}
		}
	})
}
