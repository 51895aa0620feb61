// Package bodies reads and writes the bodies of wasi:http, for serving and for calling out.
package bodies
