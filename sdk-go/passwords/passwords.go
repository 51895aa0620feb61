// Package passwords makes hashes that are slow on purpose: Argon2id. A call counts as some tens of milliseconds of CPU time.
package passwords

import (
	"unicode/utf8"

	"numax.dev/sdk/internal/bind/numax_runtime_passwords"
	"numax.dev/sdk/internal/call"
)

// errNoText does not quote the password, as the usual error would.
var errNoText = call.Invalid("a password must be Unicode text; it is not UTF-8")

// Hash is what to store instead of a password of up to 4,096 bytes, with a new salt each time.
func Hash(password string) (string, error) {
	if !utf8.ValidString(password) {
		return "", errNoText
	}
	return numax_runtime_passwords.Hash(password)
}

// Verify says whether this is the password of a hash. What is no hash is numax.ErrInvalid.
func Verify(password, hash string) (bool, error) {
	if !utf8.ValidString(password) {
		return false, errNoText
	}
	return numax_runtime_passwords.Verify(password, hash)
}
