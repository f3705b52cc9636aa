package wire

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	leaderHeader = "Hapax-Leader"

	minHintInterval = time.Second // between two changes of node, in case nodes name each other
	minHintBackoff  = 10 * time.Second
	maxHintBackoff  = 5 * time.Minute
)

// hints decides when calls move to the node that an answer names as the leader.
//
// A hint that names a node that has failed is ignored for a time. The time doubles until that node answers, because its peers
// may reach a node that this client cannot.
type hints struct {
	mu         sync.Mutex
	followedAt time.Time
	backoffs   []hintBackoff // by node
}

type hintBackoff struct {
	length time.Duration
	until  time.Time
}

func (h *hints) failed(node int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	b, now := &h.backoffs[node], time.Now()
	if b.length == 0 || now.After(b.until) { // Calls that fail together count once.
		b.length = min(max(2*b.length, minHintBackoff), maxHintBackoff)
	}
	b.until = now.Add(b.length)
}

// followHint notes that a node has answered, and prefers the configured node that its answer names, if any.
func (c *Client) followHint(answered int32, hint string) {
	leader := int32(slices.IndexFunc(c.nodes, func(n *node) bool { return strings.EqualFold(n.hostPort, hint) }))
	h := &c.hints
	h.mu.Lock()
	defer h.mu.Unlock()
	h.backoffs[answered].length = 0
	if leader < 0 || leader == answered {
		return
	}
	now := time.Now()
	if now.After(h.backoffs[leader].until) && now.Sub(h.followedAt) >= minHintInterval {
		c.preferred.Store(leader)
		h.followedAt = now
	}
}

// hostPort returns an address in the form of a hint.
func hostPort(u *url.URL) string {
	defaultPort := "80"
	if u.Scheme == "https" {
		defaultPort = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
}
