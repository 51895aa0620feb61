//go:build !wasm

package testhost

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	database "numax.dev/sdk/internal/bind/numax_runtime_database"
	job "numax.dev/sdk/internal/bind/numax_runtime_job_handler"
	lists "numax.dev/sdk/internal/bind/numax_runtime_lists"
	sql "numax.dev/sdk/internal/bind/numax_runtime_sql"
)

// The cases of the enums and variants of wit/, in the order of their tags.
var (
	peerStates = []string{"alive", "suspect", "dead", "left"}
	scopes     = []string{"one-node", "every-node"}
	variants   = map[reflect.Type][]string{
		reflect.TypeFor[job.Outcome](): {"done", "later", "retry", "fail"},
		reflect.TypeFor[lists.Place](): {"first", "last", "before", "behind"},
		reflect.TypeFor[sql.Value]():   {"null", "integer", "real", "text", "blob"},
	}
)

// witName turns GetMany into get-many.
func witName(name string) string {
	var words strings.Builder
	for i, letter := range name {
		if i > 0 && unicode.IsUpper(letter) {
			words.WriteByte('-')
		}
		words.WriteRune(unicode.ToLower(letter))
	}
	return words.String()
}

// encode turns a value of the bindings into one that encoding/json writes in the protocol's form.
func encode(x any) any {
	switch x := x.(type) {
	case []byte:
		return Fields{"$bytes": hex.EncodeToString(x)}
	case float64:
		return Fields{"$float": strconv.FormatFloat(x, 'g', -1, 64)}
	case Fields:
		object := map[string]any{}
		for name, field := range x {
			object[name] = encode(field)
		}
		return object
	case interface{ Payload() (any, bool) }:
		if payload, isSome := x.Payload(); isSome {
			return encode(payload)
		}
		return nil
	case interface{ Tag() uint8 }:
		return encodeCase(reflect.ValueOf(x), x.Tag())
	}
	switch value := reflect.ValueOf(x); value.Kind() {
	case reflect.Slice:
		items := make([]any, value.Len())
		for i := range items {
			items[i] = encode(value.Index(i).Interface())
		}
		return items
	case reflect.Struct:
		record := Fields{}
		for i := range value.NumField() {
			record[witName(value.Type().Field(i).Name)] = encode(value.Field(i).Interface())
		}
		return record
	}
	return x
}

// encodeCase reads the payload from the variant's private field.
func encodeCase(variant reflect.Value, tag uint8) any {
	encoded := Fields{"tag": variants[variant.Type()][tag]}
	switch payload := variant.FieldByName("value").Elem(); payload.Kind() {
	case reflect.String:
		encoded["val"] = payload.String()
	case reflect.Int64:
		encoded["val"] = payload.Int()
	case reflect.Uint64:
		encoded["val"] = payload.Uint()
	case reflect.Float64:
		encoded["val"] = encode(payload.Float())
	case reflect.Slice:
		encoded["val"] = encode(payload.Bytes())
	}
	return encoded
}

// Decode stores a value that encoding/json has read from the host behind a pointer. Null leaves the zero value.
func Decode(x, pointer any) {
	if x == nil {
		return
	}
	object, _ := x.(map[string]any)
	switch pointer := pointer.(type) {
	case *any:
		*pointer = x
	case *sql.Value:
		*pointer = decodeCell(object)
	case *database.Outcome:
		if object["tag"] == "done" {
			*pointer = database.MakeOutcomeDone(decodePayload[database.Changed](object))
		} else {
			*pointer = database.MakeOutcomeFailed(decodePayload[database.Failure](object))
		}
	case *database.Cells: // the SDK does not call execute-packed
		*pointer = database.MakeCellsValues(decodePayload[[][]sql.Value](object))
	case interface{ Fill() any }:
		Decode(x, pointer.Fill())
	default:
		decodeInto(x, reflect.ValueOf(pointer).Elem())
	}
}

func decodePayload[T any](variant map[string]any) (value T) {
	Decode(variant["val"], &value)
	return value
}

func decodeInto(x any, target reflect.Value) {
	switch x := unmark(x, target.Kind()).(type) {
	case []any:
		part := target.Field // of a tuple
		if target.Kind() == reflect.Slice {
			target.Set(reflect.MakeSlice(target.Type(), len(x), len(x)))
			part = target.Index
		}
		for i, item := range x {
			Decode(item, part(i).Addr().Interface())
		}
	case map[string]any:
		if target.Kind() == reflect.Pointer {
			target.Set(reflect.New(target.Type().Elem()))
			target = target.Elem()
		}
		for i := range target.NumField() {
			Decode(x[witName(target.Type().Field(i).Name)], target.Field(i).Addr().Interface())
		}
	default:
		target.Set(reflect.ValueOf(x).Convert(target.Type()))
	}
}

// unmark reads a value that names its own type, such as {"$int": "7"}, and returns any other as it is.
func unmark(x any, kind reflect.Kind) any {
	object, _ := x.(map[string]any)
	for marker, field := range object {
		text, _ := field.(string)
		switch {
		case marker == "$bytes":
			return parsed(hex.DecodeString(text))
		case marker == "$int" && kind == reflect.Uint64:
			return parsed(strconv.ParseUint(text, 10, 64))
		case marker == "$int":
			return parsed(strconv.ParseInt(text, 10, 64))
		case marker == "$float":
			return parsed(strconv.ParseFloat(text, 64))
		case marker == "$enum":
			return slices.Index(peerStates, text) // no other enum is in a result
		}
	}
	return x
}

func parsed(value any, err error) any {
	if err != nil {
		panic(Failure(fmt.Sprintf("cannot read a reply of the test host: %v", err)))
	}
	return value
}

func decodeCell(cell map[string]any) sql.Value {
	switch payload := unmark(cell["val"], reflect.Int64).(type) {
	case int64:
		return sql.MakeValueInteger(payload)
	case float64:
		return sql.MakeValueReal(payload)
	case string:
		return sql.MakeValueText(payload)
	case []byte:
		return sql.MakeValueBlob(payload)
	}
	return sql.MakeValueNull()
}
