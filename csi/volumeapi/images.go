package volumeapi

import (
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Paths for importing and exporting RBD images. For PathImport and PathExport, the server sends one line and then keeps the response open
// for the duration of the session. The session lasts until the caller closes the response or dies.
const (
	PathImageLook   = "/v1/images/look"    // POST takes an ImageName, returns an ImageLook
	PathImport      = "/v1/images/import"  // POST ImportRequest: responds with one ImportSession line
	PathExport      = "/v1/images/export"  // POST ExportRequest: responds with one ExportSession line
	PathImageData   = "/v1/images/data"    // PUT or GET ?session=&offset=&length=: bytes, with HeaderSum
	PathImageKeep   = "/v1/images/keep"    // POST KeepRequest
	PathCompare     = "/v1/images/compare" // POST CompareRequest
	PathImageFinish = "/v1/images/finish"  // POST takes a SessionRequest, returns an ImageFinished
	PathExtents     = "/v1/images/extents" // GET ?session=&offset=&length=: []ImageExtent
)

// HeaderSum carries the SHA-256 of the bytes that go over the socket, in hex.
const HeaderSum = "X-Holdfast-Sum"

// ImageChunkLimit is the maximum size of one transfer over the socket, in bytes.
const ImageChunkLimit = 4 << 20

// ImageExtentsLimit is the maximum range of one request for extents, in bytes.
const ImageExtentsLimit = 1 << 30

// ImageName names an RBD image, by its location or by its volume.
type ImageName struct {
	Cluster   storage.ClusterID `json:"cluster,omitempty"` // may be empty if there is only one cluster
	Pool      string            `json:"pool,omitempty"`
	Namespace string            `json:"namespace,omitempty"`
	Image     string            `json:"image,omitempty"`
	Snapshot  string            `json:"snapshot,omitempty"`
	Volume    string            `json:"volume,omitempty"` // a volume ID, instead of all other fields
}

// String returns the name as users write it.
func (n ImageName) String() string {
	if n.Volume != "" {
		return "volume " + n.Volume
	}
	text := "rbd:" + n.Pool + "/"
	if n.Namespace != "" {
		text += n.Namespace + "/"
	}
	text += n.Image
	if n.Snapshot != "" {
		text += "@" + n.Snapshot
	}
	return text
}

// ImageMark is the progress of a transfer (see package transfer).
type ImageMark struct {
	UpTo   int64  `json:"up_to"`
	Digest string `json:"digest"`
}

// Import is the record of a transfer into an image. It is stored in the image's metadata.
type Import struct {
	Source   string    `json:"source"` // identifies the source files by name, size and time
	Size     int64     `json:"size"`   // the size of the source disk, in bytes
	Mark     ImageMark `json:"mark"`
	Complete bool      `json:"complete,omitempty"`
}

// ImageLook is the result of looking up an image by name. The image may not exist.
type ImageLook struct {
	Exists  bool          `json:"exists"`
	Bytes   storage.Bytes `json:"bytes,omitempty"`
	Used    bool          `json:"used,omitempty"`    // a client has the image open
	Import  *Import       `json:"import,omitempty"`  // the import that created the image, or is filling a volume
	Partial *Import       `json:"partial,omitempty"` // an interrupted import into the partial image
	Empty   bool          `json:"empty,omitempty"`   // for a volume: nothing was ever written to the image
}

// ImportRequest opens a session that fills an image.
type ImportRequest struct {
	Name      ImageName     `json:"name"`
	Source    string        `json:"source"`
	Disk      storage.Bytes `json:"disk"`                // the size of the source, in bytes
	Bytes     storage.Bytes `json:"bytes"`               // the size of the image; at least Disk
	DataPool  string        `json:"data_pool,omitempty"` // for a new image
	Overwrite bool          `json:"overwrite,omitempty"` // move an existing image to the trash at the end
	Restart   bool          `json:"restart,omitempty"`   // discard the data of an earlier import
	// Finishing is true if the response to an earlier Finish call was lost. If the server then returns fault.Exists, that earlier call
	// succeeded.
	Finishing bool `json:"finishing,omitempty"`
}

// ImportSession identifies a session and its progress.
type ImportSession struct {
	Session string           `json:"session"`
	Mark    ImageMark        `json:"mark"`
	Failure *jsonrpc.Failure `json:"failure,omitempty"` // set instead of Session
}

// SnapshotPrefix is the name prefix of the snapshots that exports take.
const SnapshotPrefix = "holdfast-export-"

// ExportRequest opens a session that reads an image. If the name does not specify a snapshot, the server takes a snapshot and removes it
// when the session is finished.
type ExportRequest struct {
	Name ImageName `json:"name"`
	Take string    `json:"take,omitempty"` // the snapshot's name: SnapshotPrefix and a unique suffix
	// Taken is true if an earlier session has already read from the snapshot that the Take field names. In that case, the snapshot must
	// still exist.
	Taken bool `json:"taken,omitempty"`
}

// ExportSession identifies a session and the image that it reads.
type ExportSession struct {
	Session string           `json:"session"`
	Bytes   storage.Bytes    `json:"bytes"`
	Of      string           `json:"of,omitempty"`      // distinguishes the image and the snapshot from others that reuse their names
	Failure *jsonrpc.Failure `json:"failure,omitempty"` // set instead of Session
}

// SessionRequest names a session.
type SessionRequest struct {
	Session string `json:"session"`
}

// KeepRequest stores the progress of a session.
type KeepRequest struct {
	Session string    `json:"session"`
	Mark    ImageMark `json:"mark"`
}

// ImageChunk is a range of an image and the SHA-256 of its data, in hex.
type ImageChunk struct {
	Offset int64  `json:"offset"`
	Length int    `json:"length"`
	Sum    string `json:"sum"`
}

// CompareRequest verifies a range of an image. The range must contain the given chunks, and zeros everywhere else.
type CompareRequest struct {
	Session string       `json:"session"`
	From    int64        `json:"from"`
	To      int64        `json:"to"`
	Chunks  []ImageChunk `json:"chunks"`
}

// ImageFinished is the result of an import.
type ImageFinished struct {
	Name    string `json:"name"`              // the image's name
	Trashed string `json:"trashed,omitempty"` // the image that the import replaced
}

// ImageExtent is a range of an image that contains data, in bytes.
type ImageExtent struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}
