package hapax

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"

	"hapax/internal/exact"
	"hapax/internal/wire"
)

var pointerUnescapes = strings.NewReplacer("~1", "/", "~0", "~")

// claimBodies returns the members of a claim in each form of its request. After a mismatch, the caller tries the next form: the
// key may have been claimed before the program chose ExactRequest.
func (c *Client) claimBodies(operation string, p ClaimParams) ([]wire.Body, error) {
	plain, err := p.body()
	if err != nil {
		return nil, err
	}
	data, isJSON := plain["request"].(json.RawMessage)
	if err := p.checkRequest(data); err != nil {
		return nil, err
	}
	if !isJSON {
		return []wire.Body{plain}, nil
	}
	c.noteFields(operation, data, p.Fields)

	description, err := exact.Describe(p.Request, data, p.counts, p.leadsToField)
	if err != nil {
		return nil, invalid("the request cannot be compared", err)
	}
	if description != nil {
		plain["types"] = "go:" + wire.Digest(description)
	}
	if !p.ExactRequest {
		return []wire.Body{plain}, nil
	}

	unwritten, err := exact.FindUnwritten(p.Request, p.counts)
	if err != nil {
		return nil, invalid("the request cannot be compared", err)
	}
	return []wire.Body{withUnwritten(plain, unwritten, p.Fields), plain}, nil
}

// checkRequest refuses a request that would equal others by mistake. data is its JSON form, unless it is bytes.
func (p ClaimParams) checkRequest(data []byte) error {
	if raw, isBytes := p.Request.([]byte); isBytes && len(raw) == 0 || !isBytes && exact.IsEmpty(p.Request, data) {
		return &Error{Reply: "invalid", Fields: []string{"request"}, Detail: "the request is nil or empty, so any retry would match: " +
			`pass all that the work depends on. For work with nothing to compare, pass a constant such as json.RawMessage("null")`}
	}

	for _, pointer := range p.Fields {
		if data != nil && !exact.MayHave(reflect.TypeOf(p.Request), pathOf(pointer)) {
			detail := fmt.Sprintf("%T has no JSON member at %q of Fields: correct the pointer", p.Request, pointer)
			return &Error{Reply: "invalid", Fields: []string{"fields"}, Detail: detail}
		}
	}
	return nil
}

// withUnwritten returns a claim whose request also has what JSON leaves out. This form is frozen: fingerprints contain it.
func withUnwritten(plain wire.Body, unwritten exact.Unwritten, fields map[string]string) wire.Body {
	body := maps.Clone(plain)
	body["request"] = wire.Body{"json": plain["request"], "unwritten": unwritten}
	if len(fields) > 0 {
		moved := map[string]string{"unwritten": "/unwritten"}
		for name, pointer := range fields {
			moved[name] = "/json" + pointer
		}
		body["fields"] = moved
	}
	return body
}

// counts reports whether the part of the request at this pointer is compared.
func (p ClaimParams) counts(pointer string) bool {
	for _, chosen := range p.Fields {
		if strings.HasPrefix(pointer+"/", chosen+"/") {
			return true
		}
	}
	return len(p.Fields) == 0
}

// leadsToField reports whether the part of the request at this pointer holds one that Fields has chosen.
func (p ClaimParams) leadsToField(pointer string) bool {
	for _, chosen := range p.Fields {
		if strings.HasPrefix(chosen, pointer+"/") {
			return true
		}
	}
	return false
}

func pathOf(pointer string) []string {
	path := strings.Split(pointer, "/")[1:]
	for i, token := range path {
		path[i] = pointerUnescapes.Replace(token)
	}
	return path
}

// noteFields warns of a pointer that finds nothing: if it is misspelt, the part that it means is not compared.
func (c *Client) noteFields(operation string, request []byte, fields map[string]string) {
	var document any
	if len(fields) == 0 || exact.Unmarshal(request, &document) != nil {
		return
	}
	for _, pointer := range fields {
		c.wire().NotePlace(operation, strconv.Quote(pointer)+" of Fields", hasPointer(document, pointer))
	}
}

func hasPointer(document any, pointer string) bool {
	for _, token := range pathOf(pointer) {
		found := false
		switch parent := document.(type) {
		case map[string]any:
			document, found = parent[token]
		case []any:
			if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(parent) {
				document, found = parent[i], true
			}
		}
		if !found {
			return false
		}
	}
	return true
}
