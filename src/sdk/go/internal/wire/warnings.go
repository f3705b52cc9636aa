package wire

import "sync"

// topicsMax bounds the memory for warnings. Further topics are not logged.
const topicsMax = 4096

type topic struct{ operation, text string }

// warnings holds the topics that are logged, or need no warning any more.
type warnings struct {
	mu   sync.Mutex
	done map[topic]bool
}

// add reports whether t is new.
func (w *warnings) add(t topic) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done[t] || len(w.done) >= topicsMax {
		return false
	}
	if w.done == nil {
		w.done = map[topic]bool{}
	}
	w.done[t] = true
	return true
}

// WarnOnce logs text, unless this client has logged it for the operation.
func (c *Client) WarnOnce(operation, text string) {
	if c.warnings.add(topic{operation, text}) {
		c.Logger().Warn("hapax: "+text, "operation", operation)
	}
}

// logWarnings logs those of a reply, which may be nil.
func (c *Client) logWarnings(operation string, reply *Reply) {
	if reply != nil {
		for _, text := range reply.Warnings {
			c.WarnOnce(operation, text)
		}
	}
}

// NotePlace notes whether a request has a place that an option names. It warns if the operation's first request lacks it.
func (c *Client) NotePlace(operation, place string, isPresent bool) {
	text := "no request has had " + place + " yet: check its spelling"
	if isPresent {
		c.warnings.add(topic{operation, text})
	} else {
		c.WarnOnce(operation, text)
	}
}
