// Package blobs has files of up to 256 MiB, which every node stores. To let the host send one as a response, use onhttp.Blob.
//
// Files pass through the guest in pieces of 256 KiB. A reader sees the whole old file or the whole new one.
package blobs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"

	"numax.dev/sdk"
	host "numax.dev/sdk/internal/bind/numax_runtime_blobs"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/listing"
)

// pieceSize is how much of a file the guest holds at a time. Larger pieces need fewer calls of the host, which takes up to 1 MiB.
const pieceSize = 256 << 10

// Metadata describes one version of a file.
type Metadata struct {
	// Size is the length in bytes.
	Size int64
	// ContentType is the media type, such as image/png.
	ContentType string
	// ETag identifies the content and its type. The header ETag has this text in quotes.
	ETag string
}

func metadataOf(raw host.Metadata) Metadata {
	return Metadata{int64(raw.Size), raw.ContentType, raw.Etag}
}

// Put stores all of content as the key's file, as a write of the open turn. An empty contentType means application/octet-stream.
// After an error, the key has its old file. Waiting for more than the first megabyte of a request's body commits the turn.
//
// It is numax.ErrInvalid above 256 MiB, for a content type that is not a valid header value, and when content fails.
// In the last case the error also wraps that of content.
func Put(key, contentType string, content io.Reader) (Metadata, error) {
	upload, err := Create(key, contentType)
	if err != nil {
		return Metadata{}, err
	}
	defer upload.Abort()
	switch _, err := io.Copy(upload, content); {
	case err == nil:
		return upload.Finish()
	case errors.As(err, new(*numax.Error)):
		return Metadata{}, err
	default:
		return Metadata{}, fmt.Errorf("%w: %w", call.Invalid("cannot read the content of the upload"), err)
	}
}

// Stat describes the file. If there is none, the error is [fs.ErrNotExist].
func Stat(key string) (Metadata, error) {
	found, err := host.Stat(key)
	if err == nil && found.IsNone() {
		err = &fs.PathError{Op: "blob", Path: key, Err: fs.ErrNotExist}
	}
	return metadataOf(found.SomeOr(host.Metadata{})), err
}

// Remove removes the file; nothing happens if there is none.
func Remove(key string) error { return host.Remove(key) }

// Keys iterates over the keys of the files.
func Keys(within ...numax.Range) iter.Seq2[string, error] {
	return listing.Keys(host.Keys, listing.Bounds("", within))
}
