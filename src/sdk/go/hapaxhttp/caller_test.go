package hapaxhttp

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

func jwt(claims string) string {
	return "eyJhbGciOiJIUzI1NiJ9." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
}

func TestACallerThatChangesBetweenTriesIsRefused(t *testing.T) {
	type merchant struct {
		ID     string
		Logins int
	}
	for name, print := range map[string]func(try int) string{
		"JWT":          func(try int) string { return jwt(fmt.Sprintf(`{"sub":"m-1","exp":%d}`, try)) },
		"Bearer":       func(try int) string { return "Bearer " + jwt(fmt.Sprintf(`{"exp":%d}`, try)) },
		"cookie":       func(try int) string { return "a=1; s=" + jwt(fmt.Sprintf(`{"exp":%d}`, try)) + "; b=2" },
		"struct":       func(try int) string { return fmt.Sprint(merchant{"m-1", try}) },
		"with names":   func(try int) string { return fmt.Sprintf("%+v", &merchant{"m-1", try}) },
		"Go syntax":    func(try int) string { return fmt.Sprintf("%#v", merchant{"m-1", try}) },
		"after a word": func(try int) string { return fmt.Sprint("user:", &merchant{"m-1", try}) },
		"map":          func(try int) string { return fmt.Sprint(map[string]int{"exp": try}) },
		"pointer":      func(try int) string { return fmt.Sprint(&try) },
		"wrong verb":   func(try int) string { return fmt.Sprintf(strings.Clone("%s"), []any{&try}...) },
	} {
		var log testkit.Log
		var bank ledger
		c := testkit.Client(t, hapax.Config{Logger: log.Logger()})
		handler := protect(c, bank.pay(echo), Caller(func(r *http.Request) string { return r.Header.Get("Authorization") }))
		post(handler, "/", "", "Authorization", print(1))
		w := post(handler, "/", "", "Authorization", print(2))
		got := []any{name, bank.effects, strings.Contains(w.Body.String(), "can change"), log.Count("client's id"), log.Count(print(2))}
		testkit.Equal(t, got, []any{name, 0, true, 1, 0})
	}
}

func TestACallerThatOnlyLooksOddIsTaken(t *testing.T) {
	c := testkit.Client(t, hapax.Config{})
	for _, caller := range []string{
		jwt(`{"sub":"exp"}`), "shop.example.com", "0x" + strings.Repeat("c0", 20), `{"shop": {"id": 1}}`, "{3F2504E0-4F89-11D3-9A0C-0305E82C3301}",
	} {
		testkit.Equal(t, []any{caller, post(protect(c, echo, constantCaller(caller)), "/", "").Code}, []any{caller, http.StatusOK})
	}
}

func TestTheLogLacksTheHashOfACredential(t *testing.T) {
	const credential = "Basic bS0xOnNlY3JldA=="
	refuses := testkit.Proxy(t, func(w http.ResponseWriter, _ *http.Request) bool { return testkit.Refuse(w, 403, "forbidden") })
	for _, node := range []string{testkit.Env(t, "HAPAX_NODES"), refuses} {
		var log testkit.Log
		c := testkit.Client(t, hapax.Config{Nodes: []string{node}, Tenant: "acme", Logger: log.Logger()})
		post(protect(c, crash, constantCaller(credential)), "/", "")
		testkit.Equal(t, []int{log.Count(wire.Digest([]byte(credential))), log.Count("acme/~hash")}, []int{0, 1})
	}
}
