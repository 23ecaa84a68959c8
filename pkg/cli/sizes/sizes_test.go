package sizes

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// lists maps a text to its sizes in GB, or to "!" and a part of the error.
var lists = map[string]string{
	"2x4TB,8TB": "4000 4000 8000", "4TB 8TB 8TB": "4000 8000 8000", "4 TB, 8 TB,": "4000 8000", "2 × 4 tb + 1TB*2": "4000 4000 1000 1000",
	"4,000GB,8TB": "4000 8000", "1,500GB": "1500", "931,5G": "1000", "4,000,000,000,000": "4000", "4000000000000,8e12": "4000 8000",
	"931.5G,1.8T,3.6T": "1000 2000 4000", "3.6T,4TB": "4000 4000", "465.8G 476.9G 14.6T 23.6T": "500 512 16000 26000",
	"3.6TB 4T 3.3T": "3600 4000 3300",
	"3,6TB,8TB":     "!3.6TB or 3TB,6TB", "250,500GB": "!250.500GB or 250GB,500GB", "20T": "!20TB or 22TB",
	"4,8,8": "!4TB,8TB,8TB", "4,8,8TB": "!4TB,8TB,8TB", "4TB,8": "!8 has no unit", "4000": "!no unit",
	"": "!no size", "0x4TB": "!1 to 1000", "9999x4TB": "!1 to 1000", "4TB,big": `!"big"`, "-4TB": `!"-4TB"`, "2x4TBx2": "!not a number",
}

func TestListsOfDisksAreReadAsMeantOrRefused(t *testing.T) {
	for text, want := range lists {
		list, _, err := Disks(text)
		if part, refused := strings.CutPrefix(want, "!"); refused {
			if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), part) {
				t.Errorf("%q: %v, %v; want an error with %q", text, list, err, part)
			}
			continue
		}
		var got []string
		for _, size := range list {
			got = append(got, fmt.Sprint(float64(size)/1e9))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestSizeIsReadAsMeantOrRefused(t *testing.T) {
	for text, want := range map[string]storage.Bytes{
		"4,000GB": 4e12, "1,5TB": 15e11, "0,500GB": 5e8, "1,048,576": storage.MiB, "10GiB,": 10 * storage.GiB, "0": 0, "150B": 150, "3.6T": 36e11,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"1,500GB": "1500GB or 1.500GB", "150": "no unit", "4,000": "no unit", "1,2,3GB": "not a number",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func FuzzSizes(f *testing.F) {
	for text := range lists {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if size, err := Parse(text); err == nil {
			if plain, err := storage.ParseBytes(text); size < 0 || err == nil && plain != size {
				t.Errorf("%q is %d, and %d for ParseBytes", text, size, plain)
			}
		}
		if list, _, err := Disks(text); err == nil && (len(list) == 0 || len(list) > maxDisks) {
			t.Errorf("%q has %d disks", text, len(list))
		}
	})
}

func TestPointThatMaySeparateThousandsGetsANote(t *testing.T) {
	if _, notes, err := Disks("4.000GB,3.638TB"); err != nil || len(notes) != 1 || !strings.Contains(notes[0], "write 4000GB") {
		t.Errorf("%q, %v", notes, err)
	}
}
