package subject

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"

	"hapax"
	"hapax/hapaxhttp"
)

var script = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

type instruction struct {
	Raise   string
	Status  int
	Headers [][2]string
	Body    []byte
	More    bool

	Mark, Checkpoint bool
}

func (i instruction) err() error {
	switch i.Raise {
	case "":
		return nil
	case "nothing_happened":
		return hapax.NothingHappened("as instructed")
	}
	return errors.New("a crash, as instructed")
}

func (i instruction) addHeaders(header http.Header) {
	header["Content-Type"] = nil // No sniffing.
	for _, pair := range i.Headers {
		var value []byte
		for _, char := range pair[1] {
			value = append(value, byte(char))
		}
		header.Add(pair[0], string(value))
	}
}

// Handle obeys the script.
func Handle(w http.ResponseWriter, r *http.Request) {
	seen := map[string]any{"body_sha256": hashBody(r), "token": nil, "accept_encoding": headerOrNil(r, "Accept-Encoding")}
	run, isProtected := hapaxhttp.RunFrom(r.Context())
	if isProtected {
		seen["token"] = strconv.FormatUint(run.Token(), 10)
	}
	next := ask(r, "/handle", seen)
	if next.Mark {
		check(run.Mark(r.Context()))
	}
	if next.Checkpoint {
		check(run.Checkpoint(r.Context(), 1))
	}
	check(next.err())
	next.addHeaders(w.Header())
	w.WriteHeader(next.Status)
	w.Write(next.Body)
	for next.More {
		http.NewResponseController(w).Flush()
		next = ask(r, "/more", map[string]any{})
		check(next.err())
		w.Write(next.Body)
	}
}

func lookUp(r *http.Request, _ hapax.Doubt) (*hapaxhttp.Response, error) {
	found := ask(r, "/recover", map[string]any{"body_sha256": hashBody(r)})
	if found.Status == 0 {
		return nil, found.err()
	}
	response := &hapaxhttp.Response{Status: found.Status, Header: http.Header{}, Body: found.Body}
	found.addHeaders(response.Header)
	return response, found.err()
}

// ask uses the request's context, so that a middleware which lets a hang-up cancel it fails the cases.
func ask(r *http.Request, path string, members map[string]any) instruction {
	members["step"] = headerOrNil(r, "X-Step")
	body := bytes.NewReader(must(json.Marshal(members)))
	request := must(http.NewRequestWithContext(r.Context(), http.MethodPost, os.Getenv("SCRIPT")+path, body))
	request.Header.Set("Content-Type", "application/json")
	response := must(script.Do(request))
	defer response.Body.Close()
	return as[instruction](must(io.ReadAll(response.Body)))
}

func hashBody(r *http.Request) string {
	return fmt.Sprintf("%x", sha256.Sum256(must(io.ReadAll(r.Body))))
}

func headerOrNil(r *http.Request, name string) any {
	if len(r.Header.Values(name)) == 0 {
		return nil
	}
	return r.Header.Get(name)
}
