// Package userfile reads the files that a user names in an argument, or provides on the standard input or in a Secret.
//
// Invariant: no read exceeds its limit, so a wrong file, such as a disk image, cannot exhaust the memory.
package userfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// TextLimit is the usual limit for a text file. It is several times the size of all of Rook's manifests.
const TextLimit = 16 * storage.MiB

// ByteOrderMark is the invisible character with which Notepad and PowerShell start a file.
const ByteOrderMark = "\ufeff"

// Read returns the bytes of a file, which may be a pipe. Every error is a *fs.PathError; see ReadAll for its class.
func Read(path string, limit storage.Bytes) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > int64(limit) {
		return nil, &fs.PathError{Op: "read", Path: path, Err: tooLarge(limit)}
	}
	data, err := ReadAll(file, limit)
	if errors.Is(err, fault.Invalid) {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return data, err
}

// ReadAll returns the bytes of a stream. It returns fault.Invalid if there are more than the limit.
func ReadAll(r io.Reader, limit storage.Bytes) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if storage.Bytes(len(data)) > limit {
		return nil, tooLarge(limit)
	}
	return data, nil
}

func tooLarge(limit storage.Bytes) error {
	return fault.New(fault.Invalid, "it is larger than the limit of %s: check that it is the right file", limit)
}

// ReadText returns the Text of a file of at most TextLimit.
func ReadText(path string) ([]byte, error) {
	data, err := Read(path, TextLimit)
	return Text(data), err
}

// Text removes a byte order mark, and converts the UTF-16 that follows one to UTF-8. It does not change other content.
func Text(content []byte) []byte {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil { // the decoders replace invalid sequences instead of failing
		return content
	}
	return text
}

// Secret returns the password, token or URL in a file's content: its Text without the final line break.
func Secret(content []byte) storage.Secret {
	return storage.NewSecret(strings.TrimRight(string(Text(content)), "\r\n"))
}
