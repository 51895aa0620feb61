// Package outbound sends HTTP requests through the host, for package fetch and for every http.Transport.
package outbound
