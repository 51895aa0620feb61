package calls

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"reflect"
	"testing/iotest"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/blobs"
	"numax.dev/sdk/claims"
	"numax.dev/sdk/expiring"
	"numax.dev/sdk/sql"
)

// appData has the functions of sql, expiring, claims and blobs.
var appData = map[string]any{
	"sql.query": query,
	"sql.follow-keyed": func(text string, values []parameter, key string) error {
		return sql.FollowKeyed(key, text, parameters(values)...)
	},
	"sql.follow":   func(text string, values []parameter) error { return sql.Follow(text, parameters(values)...) },
	"expiring.get": expiring.Get, "expiring.set": expiring.Set, "expiring.remove": expiring.Remove,
	"expiring.increment": expiring.Increment, "expiring.count": expiring.Count,
	"claims.claim": claim, "claims.owner": owner, "claims.release": claims.Release,
	"blobs.put": putFile, "blobs.put-broken": putBroken, "blobs.get": getFile, "blobs.remove": blobs.Remove, "blobs.keys": blobs.Keys,
	"blobs.stat": func(key string) (any, error) { return metadata(blobs.Stat(key)) },
}

// parameter is an SQL value: nil, a json.Number, a string or []byte.
type parameter struct{ value any }

func parameters(values []parameter) []any {
	plain := make([]any, len(values))
	for i, p := range values {
		plain[i] = p.value
		if number, is := p.value.(json.Number); is {
			var err error
			if plain[i], err = number.Int64(); err != nil {
				plain[i], _ = number.Float64()
			}
		}
	}
	return plain
}

func query(text string, values []parameter) ([]map[string]any, error) {
	rows, err := sql.Query[map[string]any](text, parameters(values)...)
	for _, row := range rows {
		for column, cell := range row {
			switch cell := cell.(type) {
			case []byte:
				row[column] = map[string]string{"hex": hex.EncodeToString(cell)}
			case int64:
				row[column] = shown(reflect.ValueOf(cell))
			}
		}
	}
	return rows, err
}

func claim(key, owner string, ttl *time.Duration) (bool, error) {
	if ttl == nil {
		return claims.Claim(key, owner)
	}
	return claims.ClaimWithTTL(key, owner, *ttl)
}

func owner(key string) (any, error) {
	owner, err := claims.Owner(key)
	if owner == "" {
		return nil, err
	}
	return owner, err
}

func metadata(m blobs.Metadata, err error) (any, error) {
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return map[string]any{"size": m.Size, "content-type": m.ContentType}, err
}

func content(pieces []any) io.Reader {
	readers := make([]io.Reader, len(pieces))
	for i, piece := range pieces {
		readers[i] = bytes.NewReader(reflect.ValueOf(piece).Convert(reflect.TypeFor[[]byte]()).Bytes())
	}
	return io.MultiReader(readers...)
}

func putFile(key, contentType string, pieces []any) (any, error) {
	return metadata(blobs.Put(key, contentType, content(pieces)))
}

func putBroken(key, contentType string, pieces []any) (any, error) {
	broken := errors.New("as told")
	m, err := blobs.Put(key, contentType, io.MultiReader(content(pieces), iotest.ErrReader(broken)))
	if errors.Is(err, broken) {
		return nil, nil
	}
	return metadata(m, err)
}

func getFile(key string) (numax.Value, error) {
	file, err := blobs.Open(key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return io.ReadAll(file)
}
