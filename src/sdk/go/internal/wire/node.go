package wire

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"time"
)

const (
	connectTimeout = 2 * time.Second
	idleTimeout    = time.Minute // A node closes a connection after 75 s.
	maxIdle        = 64
	maxReply       = 16 << 20

	statusInBody = -1 // of an answer in a batch

	callHeader = "Hapax-Call" // A node repeats it, and a proxy's own answers lack it.
)

var errOtherCall = errors.New("it gave the answer to another call: check the proxy before the node")

type request struct {
	path        string
	body        []byte // nil for a GET
	wait        time.Duration
	traceparent string
	unanswered  *bool // for a claim: if not nil, it is set when a try has an unknown effect
}

func (r request) noteUnanswered() {
	if r.unanswered != nil {
		*r.unanswered = true
	}
}

func (r request) fromMiddleware() bool {
	return strings.HasPrefix(r.path, "/v1/http/")
}

func (r request) maxBody() int {
	if r.fromMiddleware() {
		return 2 << 20
	}
	return 1 << 20
}

// A node is one address with its connections. It uses no proxy and follows no redirect.
type node struct {
	base, host string
	hostPort   string
	security   securityDir
	transport  *http.Transport
	lent       http.RoundTripper // the application's, which replaces transport; its connections are left alone
	ranks      *ranks            // shared by the nodes of a client
	batches    batches
}

func newNode(address string, security securityDir, open bool) (*node, error) {
	base := strings.TrimRight(strings.TrimSpace(address), "/")
	u, err := url.Parse(base)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%q is not an address such as http://127.0.0.1:7431", address)
	}
	if err := security.check(u, open); err != nil {
		return nil, err
	}
	return &node{base: base, host: u.Host, hostPort: hostPort(u), security: security, transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		DialTLSContext:      security.dial,
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: maxIdle,
		DisableCompression:  true,
	}}, nil
}

// try sends req once. With the failure none, reply and error are the node's answer.
func (n *node) try(ctx context.Context, req request, timeout time.Duration) (*Reply, failure, error) {
	tryCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result := n.exchange(tryCtx, req)
	reply, failed, err := result.judge(req)

	switch {
	case result.err != nil && ctx.Err() == nil:
		n.transport.CloseIdleConnections() // They are probably as dead as this one.
	case result.err == nil && failed != none && failed != shedding && result.conn != nil:
		// Through a load balancer, only a new connection can reach another node.
		n.transport.CloseIdleConnections()
		result.conn.Close()
	}
	return reply, failed, err
}

// exchanged is the result of one HTTP request.
type exchanged struct {
	conn      net.Conn
	mayBeSent bool
	status    int // 0 with an error
	leader    string
	data      []byte
	err       error
}

func (n *node) exchange(ctx context.Context, req request) (result exchanged) {
	if n.lent == nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { result.conn = info.Conn }})
	}
	response, data, err := n.roundTrip(ctx, req)
	result.mayBeSent, result.err = result.conn != nil || n.lent != nil, err
	if errors.Is(err, errOtherCall) && result.conn != nil {
		result.conn.Close()
	}
	if err == nil {
		result.status, result.leader, result.data = response.StatusCode, response.Header.Get(leaderHeader), data
	}
	return result
}

// judge returns what the result means for a call.
func (e exchanged) judge(req request) (reply *Reply, failed failure, err error) {
	if e.err != nil {
		failed, err = judgeError(e.err)
	} else if reply, failed, err = judgeResponse(e.status, e.data); failed == none {
		reply.leader = e.leader
	}
	if e.mayBeSent && !isClaimAnswered(reply, err) {
		req.noteUnanswered()
	}
	return reply, failed, err
}

func (n *node) roundTrip(ctx context.Context, req request) (*http.Response, []byte, error) {
	method := http.MethodPost
	if req.body == nil {
		method = http.MethodGet
	}
	out, err := http.NewRequestWithContext(ctx, method, n.base+req.path, bytes.NewReader(req.body))
	if err != nil {
		return nil, nil, err
	}
	call := rand.Text()
	out.Header.Set(callHeader, call)
	out.Header.Set("Content-Type", "application/json")
	if req.traceparent != "" {
		out.Header.Set("Traceparent", req.traceparent)
	}
	n.ranks.echo(out.Header)
	if err := n.security.authorize(out.Header); err != nil {
		return nil, nil, err
	}
	response, err := cmp.Or[http.RoundTripper](n.lent, n.transport).RoundTrip(out)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	if cmp.Or(response.Header.Get(callHeader), call) != call {
		return nil, nil, errOtherCall
	}
	n.ranks.note(response.Header)
	data, err := io.ReadAll(io.LimitReader(response.Body, maxReply))
	return response, data, err
}

const wrongPortHint = "is this the port of the HTTP API (7431 by default)?"

func judgeError(err error) (failure, error) {
	var netErr net.Error
	switch {
	case errors.As(err, &netErr) && netErr.Timeout():
		return silent, err
	case strings.Contains(err.Error(), `"\x15\x03`): // net/http quotes the TLS alert that it got instead of a status line.
		return unusable, errors.New("it speaks TLS: use https in HAPAX_NODES, and set HAPAX_SECURITY_DIR")
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return unusable, fmt.Errorf("%w: HAPAX_SECURITY_DIR must have this cluster's ca.crt, and the node's certificate must name this host", err)
	case errors.As(err, new(tls.RecordHeaderError)):
		return unusable, fmt.Errorf("%w: if the node has no TLS, use http in HAPAX_NODES", err)
	case isSecurityError(err), errors.Is(err, errOtherCall):
		return unusable, err
	case strings.Contains(err.Error(), "malformed HTTP"):
		return unusable, errors.New("it does not speak HTTP: " + wrongPortHint)
	}
	return broken, err
}

func judgeResponse(status int, data []byte) (*Reply, failure, error) {
	reply := new(Reply)
	if json.Unmarshal(data, reply) != nil || reply.Name == "" || reply.unpack() != nil {
		err := fmt.Errorf("status %d, and not from a node", status)
		if status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout {
			return nil, broken, err
		}
		return nil, unusable, fmt.Errorf("%w: %s", err, wrongPortHint)
	}
	if status == statusInBody {
		if status = reply.Status; status == 0 {
			return nil, broken, errNotABatch
		}
	}
	refusal := &Error{Reply: reply}
	switch {
	case status < 300, reply.Name == "replayed": // A rejection is replayed with 409.
		return reply, none, nil
	case reply.Definite && (reply.Name == "version" || reply.Name == "unavailable" && reply.Field == "gap"):
		return reply, none, refusal // Only an operator lifts these, so they are answers.
	case reply.Name == "unavailable", reply.Name == "deadline":
		return nil, busy, refusal
	case status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		return nil, shedding, refusal
	}
	return reply, none, refusal
}
