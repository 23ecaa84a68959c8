package dumpfile

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

const dump = `{"pool_name": "밤"}`

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

func forms() map[string][]byte {
	little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(dump))
	big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(dump))
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	return map[string][]byte{
		"plain": []byte(dump), "BOM": []byte("\xef\xbb\xbf" + dump), "UTF-16LE": little, "UTF-16BE": big,
		"gzip": gzipped([]byte(dump)), "gzip of UTF-16": gzipped(little),
		"zstd": encoder.EncodeAll([]byte(dump), nil),
	}
}

func TestEveryFormGivesTheSameText(t *testing.T) {
	for name, data := range forms() {
		if got, err := decode(data, Limit); string(got) != dump || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if _, err := decode(forms()["gzip"][:20], Limit); err == nil || !strings.Contains(err.Error(), "cut off") {
		t.Errorf("half a gzip file: %v", err)
	}
}

func TestLargeDumpIsRefusedUnread(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pg.json")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 100e9); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path); err == nil || !strings.Contains(err.Error(), "limit of 512 MiB") {
		t.Error(err)
	}
	if _, err := decode(gzipped(make([]byte, 2048)), 1024); err == nil || !strings.Contains(err.Error(), "limit of 1 KiB") {
		t.Error(err)
	}
}

func FuzzDumpFile(f *testing.F) {
	for _, data := range forms() {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if out, _ := decode(data, 1<<16); len(out) > max(1<<16, len(data)) {
			t.Errorf("%d bytes", len(out))
		}
	})
}
