package process

import (
	"slices"
	"testing"
)

func TestOnlyUnchangedFileMappingsAreReleased(t *testing.T) {
	entry := func(head, anonymous, swap string) string {
		return head + "\nRss: 8 kB\nAnonymous: " + anonymous + " kB\nSwap: " + swap + " kB\nVmFlags: rd mr\n"
	}
	got := unchangedFiles(entry("1000-2000 r-xp 0 fe:00 7 /usr/bin/program", "0", "0") +
		entry("2000-3000 r--p 0 fe:00 7 /usr/bin/program", "4", "0") +
		entry("3000-4000 r--p 0 fe:00 7 /usr/bin/program", "0", "4") +
		entry("4000-5000 rw-p 0 fe:00 7 /usr/bin/program", "0", "0") +
		entry("5000-6000 r--p 0 00:00 0", "0", "0") +
		entry("6000-7000 r-xp 0 00:00 0 [vdso]", "0", "0"))
	if want := []mapping{{0x1000, 0x2000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
	if err := TrimSelf(); err != nil {
		t.Error(err)
	}
}
