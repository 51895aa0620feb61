//go:build !wasm

package memory

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file imitates the host's tokenizer with SQLite's own. In scripts without spaces, the host makes each character a token.
// Here the indexed text and the search terms get an invisible separator around each such character, and results lose it again.

const (
	separator = "\u2063"
	tokenizer = "\"unicode61 remove_diacritics 2 categories 'L* N* Co M*' separators '\ufe0f'\""
)

var (
	unspaced    = regexp.MustCompile("[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3001-\u312f\u31a0-\u31ff\u3400-\u9fff\uf900-\ufaff\uff66-\uff9f\U00020000-\U0003ffff]")
	jsonEscapes = regexp.MustCompile(`(?:\\u.{4}|\\.)+`)
)

func separated(text string) string {
	return unspaced.ReplaceAllString(text, separator+"${0}"+separator)
}

// indexed returns a cell as the search table holds it. The escapes of valid JSON are decoded.
func indexed(cell any) any {
	text, isText := cell.(string)
	if !isText {
		return cell
	}
	if json.Valid([]byte(text)) {
		text = jsonEscapes.ReplaceAllStringFunc(text, func(escapes string) (decoded string) {
			json.Unmarshal([]byte(`"`+escapes+`"`), &decoded) // they are valid
			return decoded
		})
	}
	return separated(text)
}

// withSearchTerms separates the characters in the literals and parameters that follow "MATCH", "x_search(" or "x_search =".
func (s statement) withSearchTerms() statement {
	parameters, count, previous, inTerms := slices.Clone(s.parameters), 0, "", false
	text := sqlToken.ReplaceAllStringFunc(s.text, func(token string) string {
		if strings.TrimSpace(token) == "" {
			return token
		}
		begins := strings.EqualFold(token, "match") || strings.HasSuffix(previous, "_search") && (token == "(" || token == "=")
		inTerms = begins || inTerms && strings.ContainsAny(token[:1], "'?|(")
		previous = strings.ToLower(strings.Trim(token, `"`))
		if token[0] == '?' {
			number, _ := strconv.Atoi(token[1:])
			if number == 0 {
				number = count + 1
			}
			count = max(count, number)
			if value, isText := s.parameters[number-1].(string); isText && inTerms {
				parameters[number-1] = separated(value)
			}
		}
		if inTerms {
			return separated(token)
		}
		return token
	})
	return statement{text, parameters}
}
