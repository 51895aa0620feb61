// Package onmessage has functions called with messages of modules.
package onmessage

import (
	"strings"

	"numax.dev/sdk"
	_ "numax.dev/sdk/internal/bind/exports/lifecycle"
	_ "numax.dev/sdk/internal/bind/exports/message"
	"numax.dev/sdk/internal/bind/numax_runtime_messaging"
	"numax.dev/sdk/internal/guest"
)

// Subscribe has f called for messages on these topics: * stands for one segment, a last > for the rest.
func Subscribe(topics string, f func(numax.Message) error) {
	guest.Here.Asks = append(guest.Here.Asks, func() error { return numax_runtime_messaging.Subscribe(topics) })
	guest.Here.Messages = append(guest.Here.Messages, func(m numax_runtime_messaging.Message) error {
		if !fits(strings.Split(topics, "."), strings.Split(m.Topic, ".")) {
			return nil
		}
		return f(numax.Message{Topic: m.Topic, Payload: m.Payload, Node: m.Node})
	})
}

func fits(topics, topic []string) bool {
	open := topics[len(topics)-1] == ">"
	if len(topic) < len(topics) || len(topic) > len(topics) && !open {
		return false
	}
	for i, part := range topics {
		if part != "*" && part != ">" && part != topic[i] {
			return false
		}
	}
	return true
}
