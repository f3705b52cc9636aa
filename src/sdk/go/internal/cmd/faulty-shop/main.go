// Faulty-shop is the shop of the matrix of failures, as src/sdk/README.md describes. Its handler commits before it responds.
// With -late-commit it commits after its status is written, as a middleware for transactions does.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"hapax"
	"hapax/hapaxhttp"
)

const handlerTimeout = time.Second

var lateCommit = flag.Bool("late-commit", false, "commit after the status")

func main() {
	flag.Parse()
	client, err := hapax.New(hapax.Config{})
	check(err)
	once := hapaxhttp.Middleware(client, hapaxhttp.OneCaller())

	orders := handleErrors(placeOrder)
	hook := handleErrors(func(_ http.ResponseWriter, o order) error { return o.at("hook") })
	http.Handle("POST /orders", then(once(orders), hook))
	http.Handle("POST /timed/orders", then(once(timed(orders)), timed(hook)))
	http.Handle("POST /streamed/orders", once(handleErrors(streamOrder)))
	http.HandleFunc("GET /rows/{order}", rows)
	http.HandleFunc("GET /places", func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode([]string{"before", "after", "commit", "hook", "stream-before", "stream-after", "answered"})
	})

	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT")}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	check(errors.Join(server.Shutdown(context.Background()), client.Shutdown(context.Background())))
}

func timed(handler http.Handler) http.Handler {
	return http.TimeoutHandler(handler, handlerTimeout, "")
}

func then(first, second http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first.ServeHTTP(w, r)
		second.ServeHTTP(w, r)
	})
}

// handleErrors is the application's error handler. It does not know of Hapax.
func handleErrors(handler func(http.ResponseWriter, order) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			switch p := recover().(type) {
			case nil:
			case statusError:
				http.Error(w, p.Error(), int(p))
			default:
				panic(p)
			}
		}()
		// The work goes on after a timeout, as work that ignores its context does.
		if err := handler(w, order{context.WithoutCancel(r.Context()), r.Header.Get("X-Order")}); err != nil {
			status := statusError(http.StatusInternalServerError)
			errors.As(err, &status)
			http.Error(w, err.Error(), int(status))
		}
	})
}

func placeOrder(w http.ResponseWriter, o order) error {
	if err := o.pay("before", "after"); err != nil {
		return err
	}

	if *lateCommit {
		w.WriteHeader(http.StatusCreated)
	}
	instruction, err := o.ask("commit")
	if err == nil {
		err = o.commit(instruction.Violate)
	}
	if err != nil {
		return err
	}
	if !*lateCommit {
		w.WriteHeader(http.StatusCreated)
	}

	go func() {
		defer func() { _ = recover() }()
		_ = o.at("answered")
	}()
	return nil
}

func streamOrder(w http.ResponseWriter, o order) error {
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(event string) error {
		_, err := io.WriteString(w, "data: "+event+"\n\n")
		return errors.Join(err, http.NewResponseController(w).Flush())
	}
	if err := send("start"); err != nil {
		return err
	}
	if err := o.pay("stream-before", "stream-after"); err != nil {
		return err
	}
	if err := o.commit(false); err != nil {
		return err
	}
	return send("paid")
}

func rows(w http.ResponseWriter, r *http.Request) {
	response, err := script.Get(os.Getenv("SCRIPT") + "/rows/" + r.PathValue("order"))
	check(err)
	defer response.Body.Close()
	io.Copy(w, response.Body)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
