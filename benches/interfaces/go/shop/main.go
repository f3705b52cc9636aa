// Shop answers with the order, and has the middleware if PROTECTED is set.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"

	"hapax"
	"hapax/hapaxhttp"
	"interfaces/load"
)

func charge(w http.ResponseWriter, r *http.Request) {
	var order load.Order
	load.Must(&order, json.NewDecoder(r.Body).Decode(&order))
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	json.NewEncoder(w).Encode(order)
}

func main() {
	var handler http.Handler = http.HandlerFunc(charge)
	if _, isProtected := os.LookupEnv("PROTECTED"); isProtected {
		caller := hapaxhttp.Caller(func(*http.Request) string { return "m-1" })
		handler = hapaxhttp.Middleware(load.Must(hapax.New(hapax.Config{})), caller, hapaxhttp.Operation("payments.charge"))(handler)
	}
	http.Handle("POST /charges", handler)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
