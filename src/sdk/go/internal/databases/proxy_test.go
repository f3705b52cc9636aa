package databases

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"

	"hapax/internal/testkit"
)

// A proxy stands before a database.
type proxy struct {
	address string

	isAway      atomic.Bool  // it breaks each connection that is made or used
	losesCommit atomic.Bool  // it breaks the connection instead of passing on the answer to the next commit
	staysAway   atomic.Bool  // it is away after that
	lost        atomic.Int32 // such answers
}

func newProxy(t *testing.T, server string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Is(t, err, nil)
	t.Cleanup(func() { listener.Close() })
	p := &proxy{address: listener.Addr().String()}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, server)
		}
	}()
	return p
}

func (p *proxy) serve(client net.Conn, address string) {
	defer client.Close()
	if p.isAway.Load() {
		return
	}
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}

	var losesAnswer atomic.Bool
	go p.forward(client, server, func(data []byte) bool {
		if bytes.Contains(bytes.ToLower(data), []byte("commit")) && p.losesCommit.CompareAndSwap(true, false) {
			losesAnswer.Store(true)
		}
		return true
	})
	p.forward(server, client, func([]byte) bool {
		if losesAnswer.Load() {
			p.lost.Add(1)
			p.isAway.Store(p.staysAway.Load())
		}
		return !losesAnswer.Load()
	})
}

func (p *proxy) forward(from, to net.Conn, passes func([]byte) bool) {
	defer from.Close()
	defer to.Close()
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil || p.isAway.Load() || !passes(buffer[:n]) {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
