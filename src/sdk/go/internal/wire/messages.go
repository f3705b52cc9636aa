package wire

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Limits of a node, in bytes.
const (
	MaxResult = 256 << 10
	MaxReason = 512
)

// Address names a record. Key may hold any bytes.
type Address struct {
	Tenant, Operation, Key string
}

// Body returns the members that name the record, together with more.
func (a Address) Body(more Body) Body {
	body := Body{"tenant": a.Tenant, "operation": a.Operation}
	body.SetKey(a.Key)
	return body.Add(more)
}

// Body holds the members of a call. A node treats a nil member as absent.
type Body map[string]any

// Add copies more into b, and returns b.
func (b Body) Add(more Body) Body {
	for name, value := range more {
		if value != nil {
			b[name] = value
		}
	}
	return b
}

// SetKey sets the key without loss: encoding/json would replace the bytes that are not UTF-8.
func (b Body) SetKey(key string) {
	if utf8.ValidString(key) {
		b["key"] = key
	} else {
		b["key"], b["key_encoding"] = []byte(key), "base64"
	}
}

// SetResult sets the result, which is JSON or any bytes.
func (b Body) SetResult(data []byte, isJSON bool) {
	if isJSON {
		b["result"] = json.RawMessage(data)
	} else {
		b["result"], b["result_encoding"] = Bytes(data), "base64"
	}
}

// OmitResult replaces the result, if there is one, with its length and digest.
func (b Body) OmitResult() {
	data := b.result()
	delete(b, "result")
	delete(b, "result_encoding")
	b["result_omitted"] = Body{"length": len(data), "sha256": Digest(data)}
}

func (b Body) result() []byte {
	if data, ok := b["result"].(json.RawMessage); ok {
		return data
	}
	data, _ := b["result"].([]byte)
	return data
}

// Reply has the members of every kind of reply, and of a row in a listing.
type Reply struct {
	Name         string   `json:"reply"`
	Status       int      `json:"status"`
	Title        string   `json:"title"`
	Detail       string   `json:"detail"`
	Advice       string   `json:"advice"`
	Definite     bool     `json:"definite"`
	Field        string   `json:"field"`
	Fields       []string `json:"fields"`
	RetryAfterMS int64    `json:"retry_after_ms"`

	Tenant      string `json:"tenant"`
	Operation   string `json:"operation"`
	Key         string `json:"key"`
	KeyEncoding string `json:"key_encoding"`

	Token              uint64 `json:"token,string"`
	Attempt            int    `json:"attempt"`
	LeaseLeftMS        int64  `json:"lease_left_ms"`
	Marked             bool   `json:"marked"`
	PriorMark          bool   `json:"prior_mark"`
	Recovered          bool   `json:"recovered"`
	Checkpoint         string `json:"checkpoint"`
	CheckpointEncoding string `json:"checkpoint_encoding"`
	ShadowOf           struct {
		Name string `json:"reply"`
	} `json:"shadow_of"`

	RawRevision json.RawMessage `json:"revision"` // digits, but true in a mismatch
	Revision    *int64          `json:"-"`
	Previous    *int64          `json:"previous,string"`
	Current     *int64          `json:"current,string"`
	Revisions   *Revisions      `json:"revisions"`
	Imported    bool            `json:"imported"`

	Outcome        string          `json:"outcome"`
	Result         json.RawMessage `json:"result"`
	ResultEncoding string          `json:"result_encoding"`
	Metadata       struct {
		ContentType string `json:"content_type"`
	} `json:"metadata"`

	StepKey    string          `json:"step_key"`
	LeaseMS    int64           `json:"lease_ms"`
	Flow       *Flow           `json:"flow"`
	Unfinished Unfinished      `json:"unfinished"`
	Action     string          `json:"action"`
	Reason     string          `json:"reason"`
	Arguments  json.RawMessage `json:"arguments"`

	State         string `json:"state"`
	Label         string `json:"label"`
	Value         string `json:"value"`
	Digest        string `json:"digest"`
	ReleaseReason string `json:"release_reason"`
	SinceMS       int64  `json:"since_ms"`
	UntilMS       int64  `json:"until_ms"`
	TimeMS        int64  `json:"time_ms"`
	Witness       struct {
		TimeMS int64 `json:"time_ms"`
	} `json:"witness"`

	Rows         []*Reply `json:"rows"`
	NextPage     string   `json:"next_page"`
	FailedShards []int    `json:"failed_shards"`

	Context     string    `json:"context"`
	Fingerprint string    `json:"fingerprint"`
	HTTP        *Response `json:"http"`
	Warnings    []string  `json:"warnings"`

	leader string // the header Hapax-Leader
}

// Revisions converts to hapax.Revisions.
type Revisions struct {
	Last    int64  `json:"last,string"`
	Current *int64 `json:"current,string"`
	Floor   *int64 `json:"floor,string"`
}

// Response is an HTTP response for an end client. Its headers have one character for each byte.
type Response struct {
	Status  int         `json:"status"`
	Headers [][2]string `json:"headers"`
	Body    []byte      `json:"body"`
}

// Address returns the address of a row.
func (r *Reply) Address() Address {
	return Address{r.Tenant, r.Operation, r.Key}
}

// LastCheckpoint returns the checkpoint, or nil if there is none.
func (r *Reply) LastCheckpoint() json.RawMessage {
	if r.Checkpoint == "" {
		return nil
	}
	return json.RawMessage(r.Checkpoint)
}

// unpack replaces key, checkpoint and result with the bytes that they encode, and reads the revision.
func (r *Reply) unpack() (err error) {
	if digits, isText := strings.CutPrefix(string(r.RawRevision), `"`); isText {
		r.Revision = new(int64)
		if *r.Revision, err = strconv.ParseInt(strings.TrimSuffix(digits, `"`), 10, 64); err != nil {
			return err
		}
	}
	if r.Key, err = decode(r.Key, r.KeyEncoding); err != nil {
		return err
	}
	if r.Checkpoint, err = decode(r.Checkpoint, r.CheckpointEncoding); err != nil {
		return err
	}
	if r.ResultEncoding != "" && r.ResultEncoding != "json" {
		var text string
		if err = json.Unmarshal(r.Result, &text); err != nil {
			return err
		}
		if text, err = decode(text, r.ResultEncoding); err != nil {
			return err
		}
		r.Result = []byte(text)
	}
	for _, row := range r.Rows {
		if err = row.unpack(); err != nil {
			return err
		}
	}
	return nil
}

func decode(text, encoding string) (string, error) {
	if encoding != "base64" {
		return text, nil
	}
	data, err := base64.StdEncoding.DecodeString(text)
	return string(data), err
}

// Optional returns value as a member that is absent if it is zero.
func Optional[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

// Millis converts the milliseconds of a reply.
func Millis(ms int64) time.Duration {
	return time.Duration(ms) * time.Millisecond
}

// CheckDuration refuses a negative duration, and one so short that its unit must have been forgotten.
func CheckDuration(name string, d time.Duration) error {
	if d != 0 && d < time.Millisecond {
		return fmt.Errorf("%s is %v, but must be 0 or at least 1ms", name, d)
	}
	return nil
}

// Clip returns text as valid UTF-8 of at most limit bytes, so that a message cannot block a change of state.
func Clip(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// Digest returns the SHA-256 of data in hex.
func Digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Nonce returns a random UUID of version 4.
func Nonce() string {
	var b [16]byte
	if _, err := rand.Read(b[:]); err != nil {
		panic(fmt.Errorf("hapax: no randomness for a nonce: %w", err))
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// Bytes returns data as a member that is present even if it is empty: encoding/json writes a nil slice as null.
func Bytes(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}
