//go:build !wasm

package types

// Payload returns the value and whether there is one, for code that does not know T.
func (o Option[T]) Payload() (any, bool) { return o.value, o.IsSome() }

// Fill makes the option Some, and returns a pointer to its value.
func (o *Option[T]) Fill() any {
	o.tag = OptionSome
	return &o.value
}
