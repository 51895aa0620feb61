// Package info is about this module and its node.
package info

import "numax.dev/sdk/internal/bind/numax_runtime_info"

// Name is the module's name, the same on every node that runs it under this name.
func Name() string { return numax_runtime_info.Name() }

// Grants are those of its policy, one a line.
func Grants() []string { return numax_runtime_info.Grants() }

// Node is the id of the node that it runs on.
func Node() (string, error) { return numax_runtime_info.Node() }

// ClientAddress is the IP address of the request's client, as the node or its trusted proxy saw it. It is empty outside a request.
func ClientAddress() string { return numax_runtime_info.ClientAddress().SomeOr("") }
