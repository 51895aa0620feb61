//go:build !wasm

package policy

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"
)

var oldNames = map[string][]string{
	"local": {"db"}, "counters": {"crdt.gcounter"}, "pn-counters": {"crdt.pncounter"}, "registers": {"crdt.lww_register", "crdt.lww"},
	"maps": {"crdt.lww_map"}, "sets": {"crdt.orset"}, "lists": {"crdt.rga"}, "docs": {"crdt.text"}, "cluster": {"net.peers"},
}

// Grants are the [capabilities] of a policy. A nil *Grants allows everything.
type Grants struct{ capabilities *section }

// ReadGrants reads the text of a policy. The result is nil if it has no [capabilities].
func ReadGrants(text string) (*Grants, error) {
	root, err := parseTOML(text)
	if capabilities, is := root.values["capabilities"].(*section); is && err == nil {
		return &Grants{capabilities}, nil
	}
	return nil, err
}

func (g *Grants) get(name string) (value any) {
	for _, path := range append([]string{name}, oldNames[name]...) {
		value = g.capabilities
		for _, part := range strings.Split(path, ".") {
			outer, _ := value.(*section)
			value = cmp.Or(outer, &section{}).values[part]
		}
		if value != nil {
			break
		}
	}
	return value
}

// has reports whether a pattern of a grant fits. A plain list stands for every mode.
func (g *Grants) has(name, mode string, fits func(pattern string) bool) bool {
	if g == nil {
		return true
	}
	value := g.get(name)
	if modes, is := value.(*section); is {
		value = modes.values[mode]
	}
	list, _ := value.([]any)
	return slices.ContainsFunc(list, func(item any) bool { pattern, is := item.(string); return is && fits(pattern) })
}

func matches(pattern, key string) bool {
	prefix, isPrefix := strings.CutSuffix(pattern, "*")
	return key == pattern || isPrefix && strings.HasPrefix(key, prefix)
}

// Flag reports whether a grant such as "time" is true.
func (g *Grants) Flag(name string) bool { return g == nil || g.get(name) == "true" }

// Key reports whether a key has the mode "read" or "write". The family "env" has the variables.
func (g *Grants) Key(family, mode, key string) bool {
	return g.has(family, mode, func(pattern string) bool { return matches(pattern, key) })
}

// SomeKey reports whether some key of a pattern can be read.
func (g *Grants) SomeKey(family, keys string) bool {
	return g.has(family, "read", func(pattern string) bool { return matches(pattern, keys) || matches(keys, pattern) })
}

// Topics reports whether all topics of a pattern have the mode "publish" or "subscribe".
func (g *Grants) Topics(mode, topics string) bool {
	theirs := strings.Split(topics, ".")
	return g.has("messaging", mode, func(pattern string) bool {
		ours := strings.Split(pattern, ".")
		for i, own := range ours {
			if i == len(theirs) || own == ">" {
				return i < len(theirs)
			}
			if own != theirs[i] && (own != "*" || theirs[i] == ">") {
				return false
			}
		}
		return len(ours) == len(theirs)
	})
}

// Origin reports whether a URL can be called. A test's own server runs on a loopback host, which needs no grant.
func (g *Grants) Origin(target *url.URL) bool {
	host, usual := strings.ToLower(target.Hostname()), map[string]string{"http": "80", "https": "443"}[target.Scheme]
	address := net.ParseIP(host)
	return host == "localhost" || address.IsLoopback() || g.has("network", "outbound", func(origin string) bool {
		scheme, authority, _ := strings.Cut(strings.ToLower(origin), "://")
		own, port, err := net.SplitHostPort(authority)
		if err != nil {
			own, port = strings.Trim(authority, "[]"), usual
		}
		isRange := strings.Contains(own, "/") && address != nil
		hasHost := own == "*" || own == host || isRange || strings.HasPrefix(own, "*.") && strings.HasSuffix(host, own[1:])
		return scheme == target.Scheme && port == cmp.Or(target.Port(), usual) && hasHost
	})
}
