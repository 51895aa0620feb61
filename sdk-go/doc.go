package numax

import (
	"encoding/json"

	docs "numax.dev/sdk/internal/bind/numax_runtime_docs"
	"numax.dev/sdk/internal/wit/types"
)

// Doc is a Yjs document. From its first edit on a turn holds it.
type Doc string

// Pattern names it.
func (d Doc) Pattern() (family, keys string) { return "docs", string(d) }

// Text is the part "text", which is all that a text needs.
func (d Doc) Text() Part { return d.Part("text") }

// Part is the text of another part.
func (d Doc) Part(name string) Part { return Part{string(d), name} }

// JSON is the whole document: texts as lists of Quill's operations.
func (d Doc) JSON() (json.RawMessage, error) {
	text, err := docs.Json(string(d))
	return json.RawMessage(text), err
}

// Clear removes all content.
func (d Doc) Clear() error { return docs.Clear(string(d)) }

// StateVector is the state vector as Yjs writes it.
func (d Doc) StateVector() ([]byte, error) { return docs.StateVector(string(d)) }

// Diff is what a replica with this state vector lacks, with nil everything, as a Yjs update in format 1.
func (d Doc) Diff(since []byte) ([]byte, error) {
	vector := types.Some(since)
	if since == nil {
		vector = types.None[[]byte]()
	}
	return docs.Diff(string(d), vector)
}

// ApplyUpdate merges a Yjs update in format 1.
func (d Doc) ApplyUpdate(update []byte) error { return docs.ApplyUpdate(string(d), update) }

// Part is a text that many edit at once. An index counts UTF-16 units, as editors in browsers do: a character beyond U+FFFF is
// two. ErrInvalid beyond the end and within a character.
type Part struct{ key, name string }

// Get is the text.
func (p Part) Get() (string, error) { return docs.Get(p.key, p.name) }

// Set makes it read so, by editing only what differs.
func (p Part) Set(text string) error { return docs.Set(p.key, p.name, text) }

// Insert inserts a text before the unit at index.
func (p Part) Insert(index uint32, chunk string) error {
	return docs.Insert(p.key, p.name, index, chunk)
}

// Remove removes length units from index on.
func (p Part) Remove(index, length uint32) error { return docs.Remove(p.key, p.name, index, length) }
