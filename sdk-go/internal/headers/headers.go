// Package headers converts the header lines of wit/requests.wit: each is name:value and a line feed.
package headers

import (
	"net/http"
	"strings"
)

// Parse returns the headers under their canonical names.
func Parse(lines string) http.Header {
	values := make([]string, strings.Count(lines, "\n")) // one allocation for all names
	header := make(http.Header, len(values))
	for i := range values {
		var line, name string
		line, lines, _ = strings.Cut(lines, "\n")
		name, values[i], _ = strings.Cut(line, ":")
		name = http.CanonicalHeaderKey(name)
		if earlier := header[name]; earlier != nil {
			header[name] = append(earlier, values[i])
		} else {
			header[name] = values[i : i+1 : i+1]
		}
	}
	return header
}

// Format returns the lines of the headers. It fails if the host would read other headers from them.
func Format(header http.Header) (lines []byte, ok bool) {
	lines = make([]byte, 0, 48*len(header))
	for name, values := range header {
		if strings.IndexByte(name, ':') >= 0 || strings.IndexByte(name, '\n') >= 0 {
			return nil, false
		}
		for _, value := range values {
			if strings.IndexByte(value, '\n') >= 0 {
				return nil, false
			}
			lines = append(append(lines, name...), ':')
			lines = append(append(lines, value...), '\n')
		}
	}
	return lines, true
}
