// Shop charges each order once.
package main

import (
	"cmp"
	"errors"
	"log"
	"net/http"
	"os"
	"time"

	"hapax"
	"hapax/hapaxhttp"
)

func askBank(r *http.Request, _ hapax.Doubt) (*hapaxhttp.Response, error) {
	receipt, err := findCharge(r)
	if errors.Is(err, errNotFound) {
		return nil, hapax.NothingHappened("the bank has no such charge")
	} else if err != nil {
		return nil, err
	}
	return hapaxhttp.JSON(http.StatusCreated, receipt), nil
}

func main() {
	client, err := hapax.New(hapax.Config{})
	if err != nil {
		log.Fatal(err)
	}
	after, err := time.ParseDuration(cmp.Or(os.Getenv("RECOVER_AFTER_MS"), "900000") + "ms")
	if err != nil {
		log.Fatal(err)
	}
	once := hapaxhttp.Middleware(client, hapaxhttp.Caller(merchant),
		hapaxhttp.Operation("payments.charge"), hapaxhttp.Recover(after, askBank))
	http.Handle("POST /v1/charges", authenticate(once(http.HandlerFunc(charge))))
	serve("127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "8000"), client)
}
