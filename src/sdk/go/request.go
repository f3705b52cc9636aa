package hapax

import (
	"encoding/json"
	"maps"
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
	if !isJSON {
		return []wire.Body{plain}, nil
	}
	c.noteFields(operation, data, p.Fields)

	if !p.ExactRequest {
		exact.NameUnwritten(p.Request, p.counts, func(part string) {
			c.wire().WarnOnce(operation, "requests that differ only in "+part+" count as the same: set ExactRequest")
		})
		return []wire.Body{plain}, nil
	}

	unwritten, err := exact.FindUnwritten(p.Request, p.counts)
	if err != nil {
		return nil, invalid("the request cannot be compared", err)
	}
	return []wire.Body{withUnwritten(plain, unwritten, p.Fields), plain}, nil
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
	for _, token := range strings.Split(pointer, "/")[1:] {
		found := false
		switch parent := document.(type) {
		case map[string]any:
			document, found = parent[pointerUnescapes.Replace(token)]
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
