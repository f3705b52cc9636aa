package hapaxhttp

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"hapax/internal/lease"
	"hapax/internal/wire"
)

// These are the refusals that need no node. They are the same in the gateway and in every middleware.

func noKey(field string) *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request cannot be protected", field, field+" is missing")
}

func noCaller() *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request cannot be protected", "caller", "caller is unknown")
}

func unstableCaller() *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request cannot be protected", "caller",
		"caller can change between tries: the service must name its client by an id")
}

func unprotectable() *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request cannot be protected", "key",
		"key is not supported for this kind of request, such as gRPC")
}

func misconfigured() *wire.Response {
	return problem(http.StatusInternalServerError, "invalid", "the request cannot be protected", "", "")
}

func unverified() *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request cannot be protected", "signature", "signature is not valid")
}

func tooLarge() *wire.Response { return exceeds(maxBody) }

func exceeds(limit int64) *wire.Response {
	size := fmt.Sprintf("%d bytes", limit)
	if limit%(1<<20) == 0 {
		size = fmt.Sprintf("%d MiB", limit>>20)
	}
	return problem(http.StatusRequestEntityTooLarge, "too_large", "the request body exceeds "+size+" and cannot be protected", "", "")
}

func unreadable() *wire.Response {
	return problem(http.StatusBadRequest, "invalid", "the request body could not be read completely", "", "")
}

func notClaimed(reply string) *wire.Response {
	refusal := problem(http.StatusServiceUnavailable, reply, "the key could not be claimed", "", "")
	if reply == "unavailable" {
		return withRetryAfter(refusal, time.Second)
	}
	return refusal
}

// unfinished has no cause, which is for the service and not for its clients.
func unfinished(flow lease.UnfinishedFlow) *wire.Response {
	switch flow.Reply {
	case "mismatch":
		return problem(http.StatusUnprocessableEntity, "mismatch", "this key was used for a different request", "", "")
	case "in_doubt":
		flow.RetryAfter = time.Minute // An operator takes longer than a worker.
	case "in_flight":
	default:
		return notClaimed("unavailable")
	}
	refusal := problem(http.StatusConflict, flow.Reply, "the request has begun, and has not ended yet", "", "")
	return withRetryAfter(refusal, flow.RetryAfter)
}

// withRetryAfter adds that header to the refusal, in whole seconds and at least one.
func withRetryAfter(refusal *wire.Response, after time.Duration) *wire.Response {
	seconds := max(math.Ceil(after.Seconds()), 1)
	refusal.Headers = append(refusal.Headers, [2]string{"retry-after", strconv.Itoa(int(seconds))})
	return refusal
}

func problem(status int, reply, title, field, detail string) *wire.Response {
	summary := map[string]string{"type": "invalid_request_error", "code": reply, "message": title}
	document := map[string]any{
		"type": "/hapax/problems/" + reply, "title": title, "status": status, "reply": reply, "definite": true, "error": summary,
	}
	if status >= http.StatusInternalServerError {
		summary["type"] = "api_error"
	}
	if field != "" {
		document["field"], document["detail"], summary["message"] = field, detail, title+": "+detail
	}
	body, _ := json.Marshal(document) // These types cannot fail.
	return &wire.Response{Status: status, Headers: [][2]string{{"content-type", "application/problem+json"}}, Body: body}
}
