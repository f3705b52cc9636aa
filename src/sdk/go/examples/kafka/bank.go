package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"hapax"
)

var (
	bank         = &http.Client{Timeout: 30 * time.Second}
	bankURL      = cmp.Or(os.Getenv("BANK"), "http://127.0.0.1:9000")
	recoverAfter = must(time.ParseDuration(cmp.Or(os.Getenv("RECOVER_AFTER_MS"), "900000") + "ms"))
	failuresMax  = must(strconv.Atoi(cmp.Or(os.Getenv("FAILURES_MAX"), "300")))
)

type payment struct {
	Order  string `json:"order"`
	Amount int64  `json:"amount"`
}

type receipt struct {
	ID string `json:"id"`
}

func (p payment) charge(context.Context, *hapax.Run) (receipt, error) {
	response, err := bank.Post(bankURL+"/charges", "application/json", bytes.NewReader(must(json.Marshal(p))))
	if err != nil {
		return receipt{}, err
	}
	return read(response, map[int]error{
		http.StatusPaymentRequired: hapax.Reject("declined"),
		http.StatusTooManyRequests: hapax.NothingHappened("the bank is busy"),
	})
}

func (p payment) find(context.Context, hapax.Doubt) (*receipt, error) {
	response, err := bank.Get(bankURL + "/charges/" + url.PathEscape(p.Order))
	if err != nil {
		return nil, err
	}
	found, err := read(response, map[int]error{http.StatusNotFound: hapax.NothingHappened("the bank has no such charge")})
	if err != nil {
		return nil, err
	}
	return &found, nil
}

func read(response *http.Response, meanings map[int]error) (found receipt, err error) {
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return found, cmp.Or(meanings[response.StatusCode], errors.New("the bank answered "+response.Status))
	}
	err = json.NewDecoder(response.Body).Decode(&found)
	return found, err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
