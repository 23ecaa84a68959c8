// Package cephjson turns the output of `ceph -f json` into valid JSON. Ceph 18 before 18.2.5 prints bare inf and nan, and a saved dump
// often has other output before or after it.
//
// Invariant: valid JSON is never changed. The package is pure.
package cephjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const blanks = " \t\r\n"

// Repair replaces bare inf and nan with null. It only changes data if the replacement turns an invalid object or list into a valid one, so
// callers may also pass binary and plain-text responses.
func Repair(data []byte) []byte {
	if start := bytes.TrimLeft(data, blanks); len(start) == 0 || start[0] != '{' && start[0] != '[' {
		return data
	}
	var out []byte
	copied := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			i = endOfString(data, i)
		case 'i', 'n':
			if !bytes.HasPrefix(data[i:], []byte("inf")) && !bytes.HasPrefix(data[i:], []byte("nan")) {
				continue
			}
			if out == nil {
				out = make([]byte, 0, len(data)+len(data)/64)
			}
			out = append(append(out, bytes.TrimSuffix(data[copied:i], []byte("-"))...), "null"...)
			i += 2
			copied = i + 1
		}
	}
	if out == nil {
		return data
	}
	if out = append(out, data[copied:]...); !json.Valid(out) {
		return data
	}
	return out
}

// endOfString returns the index of the quote that closes the string at start, or len(data).
func endOfString(data []byte, start int) int {
	for i := start + 1; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return len(data)
}

// Object returns the largest JSON object in a text, repaired, or nil if there is none. Prompts and log lines may have small objects of
// their own. A truncated object is returned unchanged.
func Object(text []byte) (largest []byte) {
	for {
		at := bytes.IndexByte(text, '{')
		if at < 0 {
			return Repair(largest)
		}
		text = text[at:]
		length := 1
		if rest := bytes.TrimLeft(text[1:], blanks); len(rest) > 0 && (rest[0] == '"' || rest[0] == '}') {
			if length = objectLength(text); length > len(largest) {
				largest = text[:length]
			}
		}
		text = text[length:]
	}
}

func objectLength(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '{':
			depth++
		case '}':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(text)
}

// Section returns the member of `ceph report` with the given name. For any other object, it returns the object.
func Section(object []byte, name string) []byte {
	var report map[string]json.RawMessage
	if bytes.Contains(object, []byte(`"`+name+`"`)) && json.Unmarshal(object, &report) == nil && bytes.HasPrefix(report[name], []byte("{")) {
		return report[name]
	}
	return object
}

// plainForm matches the first lines of `ceph osd dump`, `ceph pg dump` and `ceph pg ls` without -f json.
var plainForm = regexp.MustCompile(`(?m)^(epoch [0-9]+|version [0-9]+|PG(_STAT)? +OBJECTS)`)

// Decode decodes the output of `ceph COMMAND -f json` in a text. If the text is `ceph report`, it decodes the given section, unless that is
// "". Errors have the class fault.Invalid.
func Decode(text []byte, quotedCommand, section string, into any) error {
	way := fmt.Sprintf("use the output of `ceph %s -f json`", quotedCommand)
	object, head := Object(text), text[:min(len(text), 4096)]
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return fault.New(fault.Invalid, "it is empty: %s", way)
	case bytes.IndexByte(head, 0) >= 0 && (object == nil || !utf8.Valid(object) || !json.Valid(object)):
		return fault.New(fault.Invalid, "it is binary, not JSON: %s", way)
	case len(object) < len(text)/2 && plainForm.Match(head):
		return fault.New(fault.Invalid, "it is Ceph's plain-text output, not JSON: %s", way)
	case object == nil:
		return fault.New(fault.Invalid, "it contains no JSON: %s", way)
	case section != "":
		object = Section(object, section)
	}
	err := json.Unmarshal(object, into)
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		if object[len(object)-1] != '}' || syntax.Offset >= int64(len(object)) && isTruncated(object) {
			return fault.New(fault.Invalid, "the JSON is cut off after %d bytes: save it again, and %s", len(object), way)
		}
		return fault.New(fault.Invalid, "the JSON is damaged at byte %d (%w): %s", syntax.Offset, err, way)
	}
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fault.New(fault.Invalid, "the field %s has an unexpected value (%s): %s", wrong.Field, wrong.Value, way)
	}
	if err != nil {
		return fault.New(fault.Invalid, "decode the JSON: %w", err)
	}
	return nil
}

// isTruncated reports whether a text is valid JSON up to its end, but incomplete.
func isTruncated(text []byte) bool {
	return errors.Is(json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
}
