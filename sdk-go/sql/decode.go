package sql

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"numax.dev/sdk/internal/cells"
)

// scanner is database/sql.Scanner. Importing that package would make every guest that queries larger.
type scanner interface{ Scan(cell any) error }

// setter stores a cell of the column with this index in a row.
type setter func(row reflect.Value, column int, cell any) error

// decode fills the slice rows, which has one element for each row of the result.
func decode(result Result, rows reflect.Value) error {
	rowType := rows.Type().Elem()
	isPointer := rowType.Kind() == reflect.Pointer && hasColumns(rowType.Elem())
	if isPointer {
		rowType = rowType.Elem()
	}
	set, err := setterFor(rowType, result.Columns)
	if err != nil {
		return err
	}
	for i, values := range result.Rows {
		row := rows.Index(i)
		if isPointer {
			row.Set(reflect.New(rowType))
			row = row.Elem()
		}
		for column, cell := range values {
			if err := set(row, column, cell); err != nil {
				return fmt.Errorf("column %q: %w", result.Columns[column], err)
			}
		}
	}
	return nil
}

// hasColumns reports whether t is a struct whose fields take the columns of a row.
func hasColumns(t reflect.Type) bool {
	switch reflect.New(t).Interface().(type) {
	case scanner, encoding.TextUnmarshaler:
		return false
	}
	return t.Kind() == reflect.Struct
}

func setterFor(t reflect.Type, columns []string) (setter, error) {
	switch {
	case hasColumns(t):
		return fieldSetter(t, columns)
	case t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		return func(row reflect.Value, column int, cell any) error {
			if row.IsNil() {
				row.Set(reflect.MakeMap(t))
			}
			value := reflect.New(t.Elem()).Elem()
			err := assign(value, cell)
			row.SetMapIndex(reflect.ValueOf(columns[column]).Convert(t.Key()), value)
			return err
		}, nil
	case len(columns) != 1:
		return nil, fmt.Errorf("it has %d columns instead of 1", len(columns))
	}
	return func(row reflect.Value, _ int, cell any) error { return assign(row, cell) }, nil
}

func fieldSetter(t reflect.Type, columns []string) (setter, error) {
	fields := slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return !f.IsExported() || f.Anonymous })
	targets := make([]int, len(columns))
	for i, column := range columns {
		at := slices.IndexFunc(fields, func(f reflect.StructField) bool { return f.Tag.Get("db") == column })
		if at < 0 {
			at = slices.IndexFunc(fields, func(f reflect.StructField) bool { return f.Tag.Get("db") == "" && isAlike(f.Name, column) })
		}
		if at < 0 {
			return nil, fmt.Errorf("column %q has no field; add one with the tag `db:%q`, or rename the column with AS", column, column)
		}
		if slices.Contains(targets[:i], at) {
			return nil, fmt.Errorf("two columns go to the field %s; rename one with AS", fields[at].Name)
		}
		targets[i] = at
	}
	return func(row reflect.Value, column int, cell any) error {
		field, err := row.FieldByIndexErr(fields[targets[column]].Index)
		if err != nil {
			return err
		}
		return assign(field, cell)
	}, nil
}

func isAlike(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}

// assign stores a cell in a value that is still zero.
func assign(into reflect.Value, cell any) error {
	if target, is := into.Addr().Interface().(scanner); is {
		return target.Scan(cell)
	}
	switch {
	case cell == nil:
		return nil
	case into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		return assign(into.Elem(), cell)
	case into.Kind() == reflect.Interface && into.NumMethod() == 0:
		into.Set(reflect.ValueOf(cell))
		return nil
	}
	switch cell := cell.(type) {
	case int64:
		return assignInteger(into, cell)
	case string:
		return assignText(into, cell)
	case float64:
		if into.CanFloat() {
			into.SetFloat(cell)
			return nil
		}
	case []byte:
		if cells.IsBytes(into.Type()) {
			into.SetBytes(cell)
			return nil
		}
	}
	return fmt.Errorf("a %T does not fit %v", cell, into.Type())
}

func assignInteger(into reflect.Value, n int64) error {
	switch {
	case into.Kind() == reflect.Bool:
		into.SetBool(n != 0)
	case into.CanInt() && !into.OverflowInt(n):
		into.SetInt(n)
	case into.CanUint() && n >= 0 && !into.OverflowUint(uint64(n)):
		into.SetUint(uint64(n))
	case into.CanFloat():
		into.SetFloat(float64(n))
	default:
		return fmt.Errorf("the integer %d does not fit %v", n, into.Type())
	}
	return nil
}

func assignText(into reflect.Value, text string) error {
	if target, is := into.Addr().Interface().(encoding.TextUnmarshaler); is {
		return target.UnmarshalText([]byte(text))
	}
	switch kind := into.Kind(); {
	case kind == reflect.String:
		into.SetString(text)
	case cells.IsBytes(into.Type()):
		into.SetBytes([]byte(text))
	case kind == reflect.Struct || kind == reflect.Map || kind == reflect.Slice || kind == reflect.Array:
		return json.Unmarshal([]byte(text), into.Addr().Interface())
	default:
		return fmt.Errorf("a text does not fit %v", into.Type())
	}
	return nil
}
