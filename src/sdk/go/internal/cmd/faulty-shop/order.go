package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
)

var script = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// A statusError is a failure to which the application gives a status.
type statusError int

func (e statusError) Error() string { return http.StatusText(int(e)) }

type instruction struct {
	Raise, Violate bool
	Status         int
}

// An order is one request. Its transaction is in the script's SQLite.
type order struct {
	ctx  context.Context
	name string
}

// pay charges and inserts between two places.
func (o order) pay(before, after string) error {
	if err := o.at(before); err != nil {
		return err
	}
	if _, err := o.post("BANK", "/charges", map[string]any{}); err != nil {
		return err
	}
	if _, err := o.post("SCRIPT", "/insert", map[string]any{}); err != nil {
		return err
	}
	return o.at(after)
}

func (o order) commit(violate bool) error {
	_, err := o.post("SCRIPT", "/commit", map[string]any{"violate": violate})
	return err
}

func (o order) at(place string) error {
	_, err := o.ask(place)
	return err
}

// ask obeys the script, and returns its instruction. An exception is a panic.
func (o order) ask(place string) (instruction, error) {
	next, err := o.post("SCRIPT", "/at", map[string]any{"place": place})
	switch {
	case next.Raise && next.Status != 0:
		panic(statusError(next.Status))
	case next.Raise:
		panic(errors.New("as the script says"))
	case next.Status != 0:
		return next, statusError(next.Status)
	}
	return next, err
}

func (o order) post(server, path string, members map[string]any) (next instruction, err error) {
	members["order"] = o.name
	body, err := json.Marshal(members)
	check(err)
	response, err := script.Post(os.Getenv(server)+path, "application/json", bytes.NewReader(body))
	if err != nil {
		return next, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return next, fmt.Errorf("%s: %s", path, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&next)
	return next, err
}
