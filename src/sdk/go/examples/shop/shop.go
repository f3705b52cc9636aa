package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"
)

var (
	merchants   = map[string]string{"Bearer sk_test_1": "m-1"}
	bank        = &http.Client{Timeout: 30 * time.Second}
	bankURL     = cmp.Or(os.Getenv("BANK"), "http://127.0.0.1:9000")
	errNotFound = errors.New("not found")
)

type order struct {
	ID     string `json:"order"`
	Amount int64  `json:"amount"`
}

func merchant(r *http.Request) string { return merchants[r.Header.Get("Authorization")] }

func authenticate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if merchant(r) == "" {
			http.Error(w, "unknown API key", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func charge(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || json.Unmarshal(body, new(order)) != nil {
		http.Error(w, "not an order", http.StatusBadRequest)
		return
	}
	receipt, err := readReceipt(bank.Post(bankURL+"/charges", "application/json", bytes.NewReader(body)))
	if err != nil {
		http.Error(w, "no answer from the bank", http.StatusBadGateway) // A 5xx leaves the key in doubt.
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	w.Write(receipt)
}

func findCharge(r *http.Request) ([]byte, error) {
	var o order
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		return nil, err
	}
	return readReceipt(bank.Get(bankURL + "/charges/" + url.PathEscape(o.ID)))
}

func readReceipt(response *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK, http.StatusCreated:
		return io.ReadAll(response.Body)
	case http.StatusNotFound:
		return nil, errNotFound
	}
	return nil, errors.New("the bank answered " + response.Status)
}
