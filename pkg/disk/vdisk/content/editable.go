package content

import "io"

// Editable is a file that is modified in place. Writes before a completed Sync survive a crash. Each later write may or may not survive,
// but a sector (512 bytes) is never torn.
type Editable interface {
	io.ReaderAt
	io.WriterAt
	Truncate(size int64) error
	Sync() error
}
