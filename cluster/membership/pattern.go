package membership

import (
	"net"
	"strconv"
	"strings"
)

// Pattern is the naming scheme of the initial members, which are the nodes that bootstrap the
// cluster. It matches nodes whose name and address differ from an initial member's only in the
// ordinal. For example, with the initial members ks-0=ks-0.peers:8300 and ks-1=ks-1.peers:8300, it
// matches ks-2 at ks-2.peers:8300. The zero Pattern matches nothing.
type Pattern struct {
	// name is the part of a node's name before the ordinal.
	name string
	// before and after are the parts of the host around the ordinal.
	before, after string
	port          string
	valid         bool
}

// PatternOf derives the naming pattern from the nodes that bootstrap the cluster. It returns the
// zero Pattern if their names do not end in ordinals, or if it is unclear which part of their host
// names is the ordinal.
func PatternOf(initialMembers []Peer) Pattern {
	if len(initialMembers) == 0 {
		return Pattern{}
	}
	base, _, ok := splitOrdinal(initialMembers[0].Name)
	if !ok {
		return Pattern{}
	}
	fits := func(p Pattern) bool {
		for _, f := range initialMembers {
			if !p.Matches(f) {
				return false
			}
		}
		return true
	}
	var found []Pattern
	for _, p := range candidatePatterns(base, initialMembers[0]) {
		if fits(p) {
			found = append(found, p)
		}
	}
	for _, p := range found {
		// If several patterns fit, prefer the one whose host begins with the node's name, as the
		// DNS names of pods do.
		if p.before == base {
			return p
		}
	}
	if len(found) != 1 {
		return Pattern{}
	}
	return found[0]
}

// candidatePatterns returns the naming patterns that could have produced the host name of f. There
// is one for each occurrence of the node's ordinal. For example, ks-1 at ks-1.zone1 gives
// ks-N.zone1 and ks-1.zoneN.
func candidatePatterns(base string, f Peer) (list []Pattern) {
	host, port, err := net.SplitHostPort(f.Raft)
	if err != nil {
		return nil
	}
	ordinal := strings.TrimPrefix(f.Name, base)
	for i := 0; i+len(ordinal) <= len(host); i++ {
		before := host[:i]
		rest := host[i:]
		after, here := strings.CutPrefix(rest, ordinal)
		if here && !endsInDigit(before) && !beginsWithDigit(after) {
			list = append(list, Pattern{name: base, before: before, after: after, port: port, valid: true})
		}
	}
	return list
}

// Matches reports whether a node's name and address match the pattern.
func (p Pattern) Matches(node Peer) bool {
	base, ordinal, ok := splitOrdinal(node.Name)
	host, port, err := net.SplitHostPort(node.Raft)
	if !p.valid || !ok || err != nil {
		return false
	}
	expectedHost := p.before + strconv.Itoa(ordinal) + p.after
	return base == p.name && port == p.port && host == expectedHost
}

// MatchesHost reports whether the host fits the pattern for some ordinal.
func (p Pattern) MatchesHost(host string) bool {
	rest, ok := strings.CutPrefix(host, p.before)
	if !p.valid || !ok {
		return false
	}
	ordinal, ok := strings.CutSuffix(rest, p.after)
	if !ok {
		return false
	}
	_, ok = parseOrdinal(ordinal)
	return ok
}

// splitOrdinal splits ks-12 into ks- and 12.
func splitOrdinal(name string) (base string, ordinal int, ok bool) {
	base = strings.TrimRight(name, "0123456789")
	ordinal, ok = parseOrdinal(name[len(base):])
	return base, ordinal, ok
}

const maxOrdinal = 9999

// parseOrdinal parses a decimal number up to maxOrdinal. It rejects leading zeros.
func parseOrdinal(text string) (int, bool) {
	n, err := strconv.Atoi(text)
	return n, err == nil && n >= 0 && n <= maxOrdinal && strconv.Itoa(n) == text
}

func endsInDigit(s string) bool     { return s != "" && isDigit(s[len(s)-1]) }
func beginsWithDigit(s string) bool { return s != "" && isDigit(s[0]) }
func isDigit(c byte) bool           { return '0' <= c && c <= '9' }
