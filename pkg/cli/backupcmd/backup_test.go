package backupcmd

import (
	"fmt"
	"testing"
	"time"
)

func TestKeysForS3AreFoundInUsualFiles(t *testing.T) {
	for name, text := range map[string]string{
		"environment file":   "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b+c=\n",
		"from Windows":       "AWS_ACCESS_KEY_ID=\"id\"\r\n# AWS_ACCESS_KEY_ID=old\r\nAWS_SECRET_ACCESS_KEY='a/b+c='\r\n",
		"bucket user create": "# The S3 key\nexport AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=a/b+c= X=y\nKEY=$AWS_ACCESS_KEY_ID mc ls\n",
		"credentials":        "[default]\naws_access_key_id = id\naws_secret_access_key = a/b+c=",
	} {
		if got, err := s3Variables(text); err != nil || fmt.Sprint(got) != "[AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=a/b+c=]" {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	for _, text := range []string{"", "AWS_ACCESS_KEY_ID=a", "aws_access_key_id=a\naws_secret_access_key=b\naws_access_key_id=c"} {
		if got, err := s3Variables(text); err == nil {
			t.Errorf("%q gives %v", text, got)
		}
	}
}

func TestLoginForARESTServerIsFoundInUsualFiles(t *testing.T) {
	for text, want := range map[string]string{
		"RESTIC_REST_USERNAME=a\nRESTIC_REST_PASSWORD=b=#' c\n":                "[RESTIC_REST_USERNAME=a RESTIC_REST_PASSWORD=b=#' c]",
		"export RESTIC_REST_USERNAME = \"a\"\r\nRESTIC_REST_PASSWORD=' b'\r\n": "[RESTIC_REST_USERNAME=a RESTIC_REST_PASSWORD= b]",
		"RESTIC_REST_USERNAME='a' # checked\nRESTIC_REST_PASSWORD=\"b #c\"":    "[RESTIC_REST_USERNAME=a RESTIC_REST_PASSWORD=b #c]",
		"# RESTIC_REST_USERNAME=a\nHOME=/root":                                 "[]",
	} {
		if got, err := restVariables(text); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"RESTIC_REST_USERNAME=a", "RESTIC_REST_USERNAME=a # checked\nRESTIC_REST_PASSWORD=b"} {
		if got, err := restVariables(text); err == nil {
			t.Errorf("%q gives %v", text, got)
		}
	}
}

func TestRestoreTimeIncludesItsWholeDayOrMinute(t *testing.T) {
	for text, want := range map[string]string{
		"2027-01-05": "2027-01-05 14:59:59", "2027-01-05 14:30": "2027-01-05 05:30:59", "2027-01-05 14:30:07": "2027-01-05 05:30:07",
		"2027-01-05T14:30:07Z": "2027-01-05 14:30:07", "yesterday": "0001-01-01 00:00:00",
	} {
		if got, err := parseLatestTime(text, time.FixedZone("KST", 9*3600)); got.UTC().Format(time.DateTime) != want ||
			got.IsZero() != (err != nil) {
			t.Errorf("%q: %s, %v", text, got.UTC(), err)
		}
	}
}
