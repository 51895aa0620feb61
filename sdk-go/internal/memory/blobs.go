//go:build !wasm

package memory

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	host "numax.dev/sdk/internal/bind/numax_runtime_blobs"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wit/types"
)

// A file is one entry: a line with its ETag, a line with its content type, and its bytes.
const blobs family = "blobs"

const (
	maxFile, maxContentType, maxUploads = 256 << 20, 1024, 16
	chunkBytes                          = 128 << 10 // the host's reads end where a chunk ends
	manifestBytes                       = 61        // without the content type
)

type upload struct {
	key, contentType string
	content          []byte
}

// Download is the version of a file that a response names.
type Download struct {
	host.Metadata
	host.ServeOptions
	Content []byte
}

// BeginCall gives a call of the guest its own uploads. Calling end aborts them.
func (n *Node) BeginCall() (end func()) {
	task, outer := n.task, n.task.uploads
	task.uploads = map[uint64]*upload{}
	return func() { task.uploads = outer }
}

// Download is the file for a token of the current request, or nil.
func (n *Node) Download(token string) *Download { return n.task.downloads[token] }

func beginUpload(key, contentType string) uint64 {
	blobs.row(key, "")
	isPrintable := !strings.ContainsFunc(contentType, func(r rune) bool { return r != '\t' && (r < ' ' || r > '~') })
	require(isPrintable && len(contentType) <= maxContentType, "a content type must be at most %d printable ASCII characters", maxContentType)
	require(len(Here.task.uploads) < maxUploads, "a call can have %d open uploads", maxUploads)
	if strings.TrimSpace(contentType) == "" {
		contentType = "application/octet-stream"
	}
	numbers++
	Here.task.uploads[uint64(numbers)] = &upload{key: key, contentType: contentType}
	return uint64(numbers)
}

func takeUpload(id uint64) *upload {
	u := Here.task.uploads[id]
	require(u != nil, "the upload has ended")
	delete(Here.task.uploads, id)
	return u
}

func appendPiece(id uint64, piece []byte) {
	u := takeUpload(id)
	require(len(piece) <= maxValue, "a piece has at most %d bytes", maxValue)
	require(len(u.content)+len(piece) <= maxFile, "a file has at most %d bytes", maxFile)
	u.content = append(u.content, piece...)
	Here.task.uploads[id] = u
}

func finishUpload(id uint64) host.Metadata {
	u := takeUpload(id)
	hash := sha256.Sum256(append([]byte(u.contentType+"\n"), u.content...))
	writeFile(u.key, append(fmt.Appendf(nil, "%x\n%s\n", hash[:16], u.contentType), u.content...), manifestBytes+len(u.contentType))
	return file(u.key).Metadata
}

// writeFile counts only the manifest towards the limits of the turn.
func writeFile(key string, entry []byte, manifest int) {
	Here.task.turn.charge(slot{row: row{blobs, key}}, cost{bytes: operationBytes + dotBytes + len(key) + manifest})
	Here.write(row{blobs, key}, "", entry, Here.time())
}

// file is the key's file, or nil.
func file(key string) *Download {
	writes := blobs.row(key, "")[""]
	if writes == nil {
		return nil
	}
	parts := bytes.SplitN(writes[0].value, []byte("\n"), 3)
	metadata := host.Metadata{Etag: string(parts[0]), ContentType: string(parts[1]), Size: uint64(len(parts[2]))}
	return &Download{Metadata: metadata, Content: parts[2]}
}

func readPiece(key, etag string, offset uint64, length uint32) []byte {
	f := file(key)
	if f == nil || f.Etag != etag {
		panic(&call.Error{Kind: call.ErrUnavailable, Detail: fmt.Sprintf("the file %q was replaced or removed", key)})
	}
	start := min(offset, f.Size)
	return slices.Clone(f.Content[start : start+min(uint64(length), chunkBytes-start%chunkBytes, f.Size-start)])
}

func serveFile(key string, options host.ServeOptions) types.Option[string] {
	f := file(key)
	require(Here.task.downloads != nil, "a file can be served only in a request")
	if f == nil {
		return types.None[string]()
	}
	token := rand.Text()
	f.ServeOptions, Here.task.downloads[token] = options, f
	return types.Some(token)
}

func init() {
	host.Memory.Begin, host.Memory.Append, host.Memory.Finish = beginUpload, appendPiece, finishUpload
	host.Memory.Read, host.Memory.Serve, host.Memory.Keys = readPiece, serveFile, blobs.keys
	host.Memory.Abort = func(id uint64) { delete(Here.task.uploads, id) }
	host.Memory.Stat = func(key string) types.Option[host.Metadata] {
		if f := file(key); f != nil {
			return types.Some(f.Metadata)
		}
		return types.None[host.Metadata]()
	}
	host.Memory.Remove = func(key string) {
		if file(key) != nil {
			writeFile(key, nil, 0)
		}
	}
}
