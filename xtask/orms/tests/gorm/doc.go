// This guest runs GORM and sqlx on a real node. GET / lists the steps, and POST /STEP runs one. Each builds on the ones before it.
//
// The code is only for WebAssembly, because elsewhere GORM's dialect makes go vet compile SQLite.
package main
