package hapaxhttp_test

import (
	"fmt"
	"net/http"
	"os"

	"hapax"
	"hapax/hapaxhttp"
)

// What the examples take from an application.
var (
	client                   *hapax.Client
	mux                      *http.ServeMux
	merchant                 func(*http.Request) string
	limiter                  interface{ Allow() bool }
	tx                       interface{ Commit() error }
	w                        http.ResponseWriter
	r                        *http.Request
	next                     http.Handler
	charges, refunds, events http.Handler
)

func ExampleMiddleware() {
	caller := hapaxhttp.Caller(merchant)
	mux.Handle("POST /charges", hapaxhttp.Middleware(client, caller)(charges))
	mux.Handle("POST /refunds/{id}", hapaxhttp.Middleware(client, caller,
		hapaxhttp.Operation("payments.refund"), hapaxhttp.KeyFrom("path:id"))(refunds))
}

func ExampleWebhook() {
	once := hapaxhttp.Middleware(client, hapaxhttp.OneCaller(), hapaxhttp.Operation("hooks.stripe"),
		hapaxhttp.Webhook(hapaxhttp.Stripe), hapaxhttp.Secret(os.Getenv("STRIPE_WEBHOOK_SECRET")))
	mux.Handle("POST /hooks/stripe", once(events))
}

func ExampleOutcome() {
	if !limiter.Allow() {
		w.Header().Set("Hapax-Outcome", "release")
		http.Error(w, "slow down", http.StatusTooManyRequests)
		return
	}
	next.ServeHTTP(w, r)
}

func ExampleFail() {
	next.ServeHTTP(w, r)
	if err := tx.Commit(); err != nil {
		hapaxhttp.Fail(r.Context(), err)
	}
}

func ExampleRefusal() {
	format := hapaxhttp.Refusal(func(_ *http.Request, problem hapaxhttp.Problem) *hapaxhttp.Response {
		return hapaxhttp.JSON(problem.Status, fmt.Appendf(nil, `{"code":%q}`, problem.Reply))
	})
	mux.Handle("POST /charges", hapaxhttp.Middleware(client, hapaxhttp.Caller(merchant), format)(charges))
}
