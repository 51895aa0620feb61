//go:build !wasm

package numaxtest

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"time"

	"numax.dev/sdk/internal/memory"
)

const tokenHeader = "Numax-Blob"

var (
	singleRange = regexp.MustCompile(`^bytes=(\d+-\d*|-\d+)$`)
	pdf         = regexp.MustCompile(`(?i)^\s*application/pdf\s*(;[^,]*)?$`)

	// What a filename loses in both of its forms, what it loses in the ASCII form, and what the other form escapes.
	unsafeInName = regexp.MustCompile(`[\p{Cc}/\\\x{200e}\x{200f}\x{202a}-\x{202e}\x{2066}-\x{2069}]`)
	notPlain     = regexp.MustCompile(`[^ -~]|["%;]`)
	escaped      = regexp.MustCompile(`[^A-Za-z0-9._-]`)
)

// withFile is the guest's response with the file that it names, if any, as the host would send it.
func withFile(guest *httptest.ResponseRecorder, request *http.Request, node *memory.Node) *httptest.ResponseRecorder {
	token := guest.Header().Get(tokenHeader)
	if token == "" {
		return guest
	}
	response, file := httptest.NewRecorder(), node.Download(token)
	header := response.Header()
	maps.Copy(header, guest.Header())
	header.Del(tokenHeader)
	switch {
	case guest.Code != http.StatusOK:
		response.WriteHeader(guest.Code)
		response.Body = guest.Body
	case file == nil:
		http.Error(response, "the header numax-blob does not hold a token of this request", http.StatusInternalServerError)
	default:
		describe(header, file)
		http.ServeContent(response, conditions(request), "", time.Time{}, bytes.NewReader(file.Content))
		if response.Code >= http.StatusBadRequest {
			// The recorder has two copies of the headers.
			for _, header := range []http.Header{header, response.Result().Header} {
				header.Del("Expires")
				header.Del("Cdn-Cache-Control")
				header.Set("Cache-Control", "no-store")
			}
		}
	}
	return response
}

// conditions is the request without what the host ignores: several ranges, a range of HEAD, and the conditions of other methods than GET and HEAD.
func conditions(request *http.Request) *http.Request {
	if request.Method != http.MethodGet && request.Method != http.MethodHead {
		return &http.Request{Method: http.MethodGet}
	}
	if request.Method == http.MethodHead || !singleRange.MatchString(request.Header.Get("Range")) {
		request.Header.Del("Range")
	}
	return request
}

func describe(header http.Header, file *memory.Download) {
	for _, name := range []string{"Content-Encoding", "Content-Length", "Content-Range", "Last-Modified"} {
		header.Del(name)
	}
	header.Set("Content-Type", file.ContentType)
	header.Set("Content-Disposition", disposition(file.Inline, file.Filename.SomeOr("")))
	header.Set("ETag", `"`+file.Etag+`"`)
	header.Set("X-Content-Type-Options", "nosniff")
	if header.Get("Cache-Control") == "" {
		header.Set("Cache-Control", "private, no-cache")
	}
	if file.Inline && !pdf.MatchString(file.ContentType) && header.Get("Content-Security-Policy") == "" {
		header.Set("Content-Security-Policy", "sandbox")
	}
}

func disposition(inline bool, filename string) string {
	kind := "attachment"
	if inline {
		kind = "inline"
	}
	if filename == "" {
		return kind
	}
	filename = unsafeInName.ReplaceAllString(filename, "_")
	encoded := escaped.ReplaceAllStringFunc(filename, func(character string) (percent string) {
		for _, b := range []byte(character) {
			percent += fmt.Sprintf("%%%02X", b)
		}
		return percent
	})
	return fmt.Sprintf(`%s; filename="%s"; filename*=UTF-8''%s`, kind, notPlain.ReplaceAllString(filename, "_"), encoded)
}
