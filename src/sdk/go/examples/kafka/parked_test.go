package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"hapax"
	"hapax/internal/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.RunWithNodes(m)) }

func TestAnOldRecordIsNotChargedBlindly(t *testing.T) {
	var charges atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		charges.Add(1)
		io.WriteString(w, `{"id":"ch_1"}`)
	}))
	defer server.Close()
	bankURL = server.URL

	old := &kgo.Record{Value: []byte(`{"order":"o-1","amount":5}`), Timestamp: time.Now().AddDate(0, -1, 0)}
	resent := parked(old, "payments")
	resent.Timestamp = time.Now()
	for _, record := range []*kgo.Record{old, resent} {
		testkit.Is(t, pay(context.Background(), testkit.Client(t, hapax.Config{}), record), hapax.ErrInDoubt)
	}
	testkit.Equal(t, charges.Load(), 0)

	startedAt = time.Now()
	testkit.Is(t, pay(context.Background(), testkit.Client(t, hapax.Config{}), old), nil)
	testkit.Equal(t, charges.Load(), 1)
}
