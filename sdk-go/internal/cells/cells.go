// Package cells converts between Go's values and those of SQL.
package cells

import (
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"numax.dev/sdk"
	host "numax.dev/sdk/internal/bind/numax_runtime_sql"
	"numax.dev/sdk/internal/call"
)

// BindAll converts the parameters of a statement. Package sql lists the types.
func BindAll(parameters []any) ([]host.Value, error) {
	values := make([]host.Value, len(parameters))
	for i, parameter := range parameters {
		var err error
		if values[i], err = bind(parameter); err != nil {
			return nil, fmt.Errorf("parameter %d: %w", i+1, err)
		}
	}
	return values, nil
}

func bind(parameter any) (host.Value, error) {
	null, v := host.MakeValueNull(), reflect.ValueOf(parameter)
	if parameter == nil || v.Kind() == reflect.Pointer && v.IsNil() {
		return null, nil
	}
	switch x := parameter.(type) {
	case driver.Valuer:
		plain, err := x.Value()
		if err != nil {
			return null, err
		}
		return bindPlain(plain)
	case error: // numax.JSON has failed
		return null, x
	}
	if v.Kind() == reflect.Pointer {
		return bind(v.Elem().Interface())
	}
	return bindPlain(parameter)
}

func bindPlain(parameter any) (host.Value, error) {
	null, v := host.MakeValueNull(), reflect.ValueOf(parameter)
	switch parameter.(type) {
	case nil:
		return null, nil
	case numax.Value, json.RawMessage:
		if v.IsNil() {
			return null, nil
		}
		return bindPlain(string(v.Bytes()))
	}
	switch {
	case v.Kind() == reflect.Bool && v.Bool():
		return host.MakeValueInteger(1), nil
	case v.Kind() == reflect.Bool:
		return host.MakeValueInteger(0), nil
	case v.CanInt():
		return host.MakeValueInteger(v.Int()), nil
	case v.CanUint() && v.Uint() > math.MaxInt64:
		return null, call.Invalid("the parameter %d does not fit a signed 64-bit integer", v.Uint())
	case v.CanUint():
		return host.MakeValueInteger(int64(v.Uint())), nil
	case v.CanFloat():
		return host.MakeValueReal(v.Float()), nil
	case v.Kind() == reflect.String:
		return host.MakeValueText(v.String()), call.Check(v.String())
	case IsBytes(v.Type()):
		return host.MakeValueBlob(v.Bytes()), nil
	}
	return null, fmt.Errorf("SQL has no value for a %T; pass a number, a string, []byte or numax.JSON(…)", parameter)
}

// IsBytes reports whether t is a slice of bytes.
func IsBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// Plain is a cell as nil, an int64, a float64, a string or a []byte.
func Plain(value host.Value) any {
	switch value.Tag() {
	case host.ValueInteger:
		return value.Integer()
	case host.ValueReal:
		return value.Real()
	case host.ValueText:
		return value.Text()
	case host.ValueBlob:
		return value.Blob()
	}
	return nil
}
