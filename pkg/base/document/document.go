// Package document rewrites stored JSON documents.
//
// Invariant: a rewrite drops no field that the program does not know. A newer version may have written it, and still needs it. Such a field
// must therefore stay true while an older version changes the fields around it; any other field needs a new cluster version.
package document

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// Unknown is a stored document that has unknown fields. It is empty for all other documents.
type Unknown string

// Decode is json.Unmarshal. Pass its result to Encode.
func Decode[T any](data []byte, into *T) (Unknown, error) {
	if jsonv2.Unmarshal(data, into, json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true)) == nil {
		return "", nil
	}
	if err := json.Unmarshal(data, into); err != nil {
		return "", err //nolint:wrapcheck // the caller names the document
	}
	return Unknown(data), nil
}

// Encode is json.Marshal, and adds the unknown fields to the objects that still exist. It returns fault.Unsupported if it cannot tell
// whether such an object still exists.
func Encode[T any](value T, unknown Unknown) ([]byte, error) {
	data, err := json.Marshal(value)
	if err != nil || unknown == "" {
		return data, err //nolint:wrapcheck // the caller names the document
	}
	return merge([]byte(unknown), data, func(document []byte) ([]byte, error) {
		var known T
		if err := json.Unmarshal(document, &known); err != nil {
			return nil, fmt.Errorf("read the stored document: %w", err)
		}
		return json.Marshal(known) //nolint:wrapcheck // the caller names the document
	})
}

// Rewrite encodes the value that replaces a stored document. A missing or damaged document has no fields to keep.
func Rewrite[T any](stored []byte, value T) ([]byte, error) {
	unknown, _ := Decode(stored, new(T))
	return Encode(value, unknown)
}

// RewriteFile replaces a file durably, with indented JSON.
func RewriteFile[T any](path string, value T, mode fs.FileMode) error {
	stored, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("rewrite a file: %w", err)
	}
	data, err := Rewrite(stored, value)
	if err != nil {
		return fmt.Errorf("rewrite %s: %w", path, err)
	}
	return durable.WriteFile(path, Indent(data), mode)
}

// Indent formats the result of Encode or Rewrite as a text file.
func Indent(data []byte) []byte {
	var text bytes.Buffer
	_ = json.Indent(&text, data, "", "  ") // the data is valid
	return append(text.Bytes(), '\n')
}
