package disk

import (
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// shingledModels matches disks with drive-managed SMR, which do not report it. The list has the models that Western Digital, Seagate and
// Toshiba have disclosed. The kernel truncates the model name of a SATA disk to 16 characters, so the Toshiba patterns are truncated too.
var shingledModels = regexp.MustCompile(strings.Join([]string{
	`WD[2346]0(EFAX|EZAZ)`, `WD[12]0SPZX`, `WD10SPSX`,
	`ST2000DM00[58]`, `ST3000DM007`, `ST4000DM004`, `ST5000DM000`, `ST6000DM003`, `ST8000DM004`, `ST[568]000AS00`,
	`ST500LM030`, `ST1000LM048`, `ST2000LM015`, `ST[34]000LM024`, `ST5000LM000`,
	`HDWD2[246]0`, `HDWL1[12]0`, `DT02ABA[46]`, `MQ04AB[DF]`,
}, "|"))

// IsKnownSMR reports whether the disk's model is known to use shingled magnetic recording. A disk that is not on the list may still use
// SMR.
func IsKnownSMR(d storage.Disk) bool {
	return shingledModels.MatchString(strings.ToUpper(d.Vendor + d.Model)) // USB bridges split the model over both fields
}
