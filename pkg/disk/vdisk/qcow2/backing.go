package qcow2

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// maxBackingName is the format's limit on the length of a backing file name, in bytes.
const maxBackingName = 1023

// BackingFile returns the backing file name from an image's header, or "" if the image has no backing file. It does not open that file.
func BackingFile(file io.ReaderAt) (string, error) {
	field := make([]byte, 12)
	if _, err := file.ReadAt(field, atBacking); err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the header: %w", err)
	}
	at, length := int64(binary.BigEndian.Uint64(field)), binary.BigEndian.Uint32(field[8:])
	if at <= 0 || length > maxBackingName {
		return "", nil
	}
	name := make([]byte, length)
	n, err := file.ReadAt(name, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the name of the backing file: %w", err)
	}
	return string(name[:n]), nil
}
