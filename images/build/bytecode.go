package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"path"
)

// A .pyc file starts with four words: a magic number, flags, and, if the flags are 0, the source's modification time and size (PEP 552).
const (
	pycFlags      = 4
	pycTime       = 8
	pycHeaderSize = 16
)

// redateBytecode makes a .pyc file match its source, whose modification time is the epoch in a layer. Python would otherwise compile every
// module at each start of `ceph` or a manager, because it cannot store the result in a read-only container.
func redateBytecode(name string, content io.Reader) (io.Reader, error) {
	if path.Ext(name) != ".pyc" {
		return content, nil
	}
	data, err := io.ReadAll(content)
	if len(data) >= pycHeaderSize && binary.LittleEndian.Uint32(data[pycFlags:]) == 0 {
		binary.LittleEndian.PutUint32(data[pycTime:], 0)
	}
	return bytes.NewReader(data), err
}
