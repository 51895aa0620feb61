module cases

go 1.25

require (
	github.com/go-chi/chi/v5 v5.2.3
	github.com/golang-jwt/jwt/v5 v5.3.0
	github.com/google/uuid v1.6.0
	golang.org/x/sync v0.17.0
	numax.dev/sdk v0.2.0
)

replace numax.dev/sdk => ../../../../sdk-go
