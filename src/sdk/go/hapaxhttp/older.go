package hapaxhttp

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"hapax/internal/wire"
)

// What nodes of 0.2.0 do not know.
var (
	newMembers = []string{"route.strict", "route.any_path", "route.keep_body", "http.body_sha256", "http.parameters", "http.begun"}
	newSenders = []Sender{Adyen, Twilio, Svix}
)

// olderReleases are the statuses with which such a node may release a key.
var olderReleases = []int{307, 308, 401, 403, 404, 405, 407, 408, 409, 411, 413, 414, 415, 421, 425, 426, 428, 429, 431, 503}

// isTooNew reports whether err is an older node's refusal of a member.
func (r route) isTooNew(err error) bool {
	var refusal *wire.Error
	if !errors.As(err, &refusal) || refusal.Name != "invalid" {
		return false
	}
	_, isList := r.KeyFrom.([]string)
	return slices.Contains(newMembers, refusal.Field) || refusal.Field == "route.key_from" && isList ||
		refusal.Field == "route.webhook" && slices.Contains(newSenders, r.Webhook)
}

// Downgrade implements [wire.Downgrader] for an end or a resolve.
func (r route) Downgrade(body wire.Body, refusal error) wire.Body {
	if !r.isTooNew(refusal) {
		return nil
	}
	response := maps.Clone(body["http"].(wire.Body))
	status := response["status"].(int)
	_, isEnd := body["context"]
	_, begun := response["begun"]
	delete(response, "begun")

	// A key is released only on proof, also by a node that knows neither strict nor begun.
	mayRelease := slices.Contains(olderReleases, status) || r.Webhook != "" && status >= http.StatusMultipleChoices
	if isEnd && r.Outcomes[status] == "" && (r.Strict && status >= http.StatusBadRequest || begun && mayRelease) {
		r.Outcomes = map[int]Outcome{status: OutcomeInDoubt}
	}

	r.Strict, r.AnyPath, r.KeepBody = false, false, false
	r.KeyFrom = nil // The call names its key.
	if slices.Contains(newSenders, r.Webhook) {
		r.Webhook = Standard
	}
	return maps.Clone(body).Add(wire.Body{"route": r, "http": response})
}
