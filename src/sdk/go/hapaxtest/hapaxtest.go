// Package hapaxtest starts a private node for tests, and lets flows crash.
// It runs the program that HAPAX_PROGRAM names, or hapax from PATH.
package hapaxtest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hapax"
	"hapax/internal/wire"
)

const (
	startTimeout = time.Minute
	stopTimeout  = 30 * time.Second
	maxStarts    = 10

	// The ports are below those that the system gives to clients.
	minBasePort   = 10_000
	maxBasePort   = 19_900
	apiPortOffset = 31
)

var errPortInUse = errors.New("a port is in use")

// NewClient starts a node for this test alone, and returns a client of it. To share a node between tests, use [Start].
func NewClient(t testing.TB) *hapax.Client {
	t.Helper()
	node, err := Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	return node.Client(t)
}

// A Node is a cluster of one node, with its own ports and directory.
type Node struct {
	// URL is the address of its HTTP API.
	URL string

	dir    string
	stop   context.CancelFunc
	exited chan struct{}
}

// Start starts a node and waits until it serves. The caller, usually TestMain, must close it.
func Start() (*Node, error) {
	program, err := exec.LookPath(cmp.Or(os.Getenv("HAPAX_PROGRAM"), "hapax"))
	if err != nil {
		return nil, fmt.Errorf("hapaxtest: put hapax on PATH, or set HAPAX_PROGRAM: %w", err)
	}
	for try := 1; ; try++ {
		node, err := start(program, minBasePort+rand.N(maxBasePort-minBasePort))
		if err == nil {
			return node, nil
		}
		if !errors.Is(err, errPortInUse) || try == maxStarts {
			return nil, fmt.Errorf("hapaxtest: %w", err)
		}
	}
}

// Client returns a client with a fresh tenant, which is closed when the test ends. It ignores the environment.
func (n *Node) Client(t testing.TB) *hapax.Client {
	t.Helper()
	client, err := wire.New(wire.Config{Nodes: []string{n.URL}, Tenant: "test-" + wire.Nonce(), Timeout: wire.DefaultTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return (*hapax.Client)(client)
}

// Close stops the node and deletes its data.
func (n *Node) Close() error {
	n.stop()
	<-n.exited
	return os.RemoveAll(n.dir)
}

func start(program string, basePort int) (*Node, error) {
	dir, err := os.MkdirTemp("", "hapaxtest-")
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	url := fmt.Sprintf("http://127.0.0.1:%d", basePort+apiPortOffset)
	node := &Node{URL: url, dir: dir, stop: stop, exited: make(chan struct{})}

	output, sink := io.Pipe()
	cmd := exec.CommandContext(ctx, program, "dev", "--nodes", "1", "--dir", dir, "--base-port", strconv.Itoa(basePort))
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "HAPAX_") })
	cmd.Stdout, cmd.Stderr = sink, sink
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = stopTimeout
	cmd.SysProcAttr = endWithParent()
	go func() {
		defer close(node.exited)
		runtime.LockOSThread() // To Linux, the parent is the thread that started the process.
		defer runtime.UnlockOSThread()
		sink.CloseWithError(cmd.Run())
	}()

	defer time.AfterFunc(startTimeout, stop).Stop()
	err = awaitReady(output)
	go io.Copy(io.Discard, output)
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	return node, nil
}

func awaitReady(output io.Reader) error {
	var seen strings.Builder
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "ready:"):
			return nil
		case strings.Contains(line, "already in use"):
			return fmt.Errorf("%w: %s", errPortInUse, line)
		default:
			seen.WriteString("\n" + line)
		}
	}
	return fmt.Errorf("the node did not become ready: %w%s", cmp.Or(lines.Err(), io.EOF), &seen)
}
