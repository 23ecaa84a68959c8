package vmdk

import (
	"strings"
	"testing"
)

func TestOnlyTheContentIDsAreRenewed(t *testing.T) {
	const rest = "\r\nparentCID=ffffffff\r\ncreateType=\"vmfs\"\r\nRW 8 VMFS \"a CID=1.vmdk\"\r\n" +
		"ddb.uuid.parentmodification=\"00000000-0000-0000-0000-000000000000\"\r\n"
	const ids = "ddb.longContentID = \"0123456789abcdef01234567fffffffe\"\r\n" +
		"ddb.uuid.modification=\"00000000-0000-0000-0000-000000000000\"\r\n"
	for _, cid := range []string{"fffffffe", "0", "1", "A", "b"} {
		old := "# Disk DescriptorFile\r\nCID=" + cid + rest + ids
		before, err := parseDescriptor([]byte(old))
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			text := []byte(old)
			renewContentIDs(text)
			after, err := parseDescriptor(text)
			if err != nil || after.CID == before.CID || !strings.Contains(string(text), rest) {
				t.Fatalf("%v\n%s", err, text)
			}
			for _, key := range []string{"ddb.longContentID", "ddb.uuid.modification"} {
				if after.Settings[key] == before.Settings[key] {
					t.Fatalf("%s is unchanged:\n%s", key, text)
				}
			}
		}
	}
}
