//go:build unix

package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

func TestMain(m *testing.M) {
	if os.Getenv("IS_SHOP") != "" {
		main()
		return
	}
	os.Exit(testkit.RunWithNodes(m))
}

// after reads the log up to a line with this text, and returns the rest of that line.
func after(t *testing.T, log *bufio.Scanner, text string) string {
	t.Helper()
	for log.Scan() {
		if _, rest, found := strings.Cut(log.Text(), text); found {
			return rest
		}
	}
	t.Fatalf("the shop ended without %q", text)
	return ""
}

func TestSIGTERMLetsARunningChargeEnd(t *testing.T) {
	charging, stopping := make(chan struct{}), make(chan struct{})
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(charging)
		<-stopping
		io.WriteString(w, "{}")
	}))
	defer bank.Close()
	answer := sync.OnceFunc(func() { close(stopping) })
	defer answer()

	shop := exec.Command(os.Args[0])
	shop.Env = append(os.Environ(), "IS_SHOP=1", "BANK="+bank.URL, "PORT=0",
		"HAPAX_NODES="+testkit.Env(t, "HAPAX_NODES"), "HAPAX_TENANT=shop", "HAPAX_SECURITY_DIR=")
	stderr, err := shop.StderrPipe()
	testkit.Is(t, err, nil)
	testkit.Is(t, shop.Start(), nil)
	defer shop.Process.Kill()
	log := bufio.NewScanner(stderr)
	address := after(t, log, "serving on ")

	request, err := http.NewRequest(http.MethodPost, "http://"+address+"/v1/charges", strings.NewReader(`{"order":"o-1"}`))
	testkit.Is(t, err, nil)
	request.Header = http.Header{"Authorization": {"Bearer sk_test_1"}, "Idempotency-Key": {"o-1"}}
	answered := make(chan error, 1)
	go func() {
		response, err := http.DefaultClient.Do(request)
		if err == nil {
			err = response.Body.Close()
		}
		answered <- err
	}()
	select {
	case <-charging:
	case err := <-answered:
		t.Fatalf("the request ended before the charge, with the error %v", err)
	}

	testkit.Is(t, shop.Process.Signal(syscall.SIGTERM), nil)
	after(t, log, "stopping")
	answer()
	testkit.Is(t, shop.Wait(), nil)
	testkit.Is(t, <-answered, nil)
	key := hapax.Address{Tenant: "shop/m-1", Operation: "payments.charge", Key: "o-1"}
	record, err := testkit.Client(t, hapax.Config{}).Get(context.Background(), key, hapax.GetParams{})
	testkit.Is(t, err, nil)
	testkit.Equal(t, record.State, hapax.StateCompleted)
}
