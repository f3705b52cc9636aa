package main

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queuedAtHeader keeps the time of a record while it is parked and sent again, in milliseconds since 1970.
const queuedAtHeader = "hapax-queued-at-ms"

// parkedByHeader has the topic and the group that a record was parked for. Every group gets it when it is sent again.
const parkedByHeader = "hapax-parked-by"

// startedAt is when this group first ran, if it began on an old backlog. No record was handled before then.
var startedAt = must(time.Parse(time.RFC3339, cmp.Or(os.Getenv("STARTED_AT"), "1970-01-01T00:00:00Z")))

// queuedAt returns the earliest time at which the record can have been handled.
func queuedAt(record *kgo.Record) time.Time {
	ms := record.Timestamp.UnixMilli()
	for _, header := range record.Headers {
		if kept, err := strconv.ParseInt(string(header.Value), 10, 64); header.Key == queuedAtHeader && err == nil && kept > 0 {
			ms = min(ms, kept)
		}
	}
	return time.UnixMilli(max(ms, startedAt.UnixMilli()))
}

// isForAnotherGroup reports whether the record was sent again for another group. This one has had its original.
func isForAnotherGroup(record *kgo.Record) bool {
	return slices.ContainsFunc(record.Headers, func(h kgo.RecordHeader) bool {
		owner, isOfTopic := strings.CutPrefix(string(h.Value), record.Topic+" ")
		return h.Key == parkedByHeader && isOfTopic && owner != group
	})
}

// parked returns a copy of the record for another topic, which gives it a new timestamp.
func parked(record *kgo.Record, topic string) *kgo.Record {
	isOurs := func(h kgo.RecordHeader) bool { return h.Key == queuedAtHeader || h.Key == parkedByHeader }
	headers := slices.DeleteFunc(slices.Clone(record.Headers), isOurs)
	headers = append(headers, kgo.RecordHeader{Key: parkedByHeader, Value: []byte(record.Topic + " " + group)})
	age := kgo.RecordHeader{Key: queuedAtHeader, Value: strconv.AppendInt(nil, queuedAt(record).UnixMilli(), 10)}
	return &kgo.Record{Topic: topic, Key: record.Key, Value: record.Value, Headers: append(headers, age)}
}
