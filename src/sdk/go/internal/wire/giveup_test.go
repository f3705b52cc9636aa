package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestClaimsAskForNoMarkWhileTooManyAreGivenUp(t *testing.T) {
	marks, mayAnswer := make(chan bool, 3), make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/release" {
			<-mayAnswer
			w.Write([]byte(`{"reply":"released","witness":{"time_ms":9000000000000}}`))
			return
		}
		var claim struct{ Mark bool }
		json.NewDecoder(r.Body).Decode(&claim)
		marks <- claim.Mark
		w.WriteHeader(http.StatusUnauthorized)
		w.Write([]byte(`{"reply":"unauthenticated","definite":false}`))
	}))
	defer node.Close()
	c, err := New(Config{Nodes: []string{node.URL}, Tenant: "t", Timeout: DefaultTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	asksForMark := func() bool {
		claim := c.NewClaim(Address{"t", "op", "k"}, nil)
		defer claim.End(ctx)
		claim.Send(ctx, true, time.Time{})
		return <-marks
	}

	c.marks.givingUp.Store(maxGivingUp - 1)
	got := []bool{asksForMark(), asksForMark()}
	close(mayAnswer)
	c.marks.unreleased.wait(ctx)
	if got = append(got, asksForMark()); !slices.Equal(got, []bool{true, false, true}) {
		t.Errorf("the claims asked for the mark like this: %v", got)
	}
}

func TestTheKeyOfAnUnreleasedClaimIsLoggedBeforeTheClientHasClosed(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
		w.Write([]byte(`{"reply":"unauthenticated","definite":false}`))
	}))
	defer node.Close()
	var logged bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&logged, nil))
	c, err := New(Config{Nodes: []string{node.URL}, Tenant: "t", Timeout: DefaultTimeout, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	claim := c.NewClaim(Address{"t", "op", "order-7"}, nil)
	claim.Send(ctx, true, time.Time{})
	claim.End(ctx)
	cancel()
	if c.Shutdown(ctx) == nil || !strings.Contains(logged.String(), "key=order-7") {
		t.Errorf("the log has %q", logged.String())
	}
}
