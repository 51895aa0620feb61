//go:build !wasm

package memory

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"

	"numax.dev/sdk/internal/bind/numax_runtime_passwords"
)

// salted is a hash like the host's, but fast: it protects nothing.
func salted(password, salt string) string {
	if len(password) > 4096 {
		invalid("a password has at most 4096 bytes")
	}
	return fmt.Sprintf("$test$%s$%x", salt, sha256.Sum256([]byte(salt+password)))
}

func init() {
	numax_runtime_passwords.Hash = one(func(password string) string { return salted(password, rand.Text()) })
	numax_runtime_passwords.Verify = two(func(password, hash string) bool {
		if !strings.HasPrefix(hash, "$test$") {
			invalid("this is no hash of a node in memory")
		}
		return salted(password, strings.Split(hash, "$")[2]) == hash
	})
}
