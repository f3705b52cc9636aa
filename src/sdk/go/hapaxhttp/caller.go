package hapaxhttp

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"hapax/internal/wire"
)

const maxCaller = 63 // A longer name could equal the hash of another.

// What fmt prints of values that are no ids.
var (
	printedNil     = regexp.MustCompile(`^(<nil>|%!\w\(<nil>\))$`)
	printedObject  = regexp.MustCompile(`^(\{[^"]|&?map\[|&?\w+\.[\w.\[\]]+\{|<\S+ Value>$)|[:=/ \[](\{[^"\s]\S* |map\[)|&\{|%!\w\(`)
	printedAddress = regexp.MustCompile(`(^|[ :=({[])0x[0-9a-f]{9,12}($|[ ,)}\]])`)
)

var (
	bracedGUID = regexp.MustCompile(`^\{[[:xdigit:]-]{36}\}$`)
	tokenPiece = regexp.MustCompile(`[A-Za-z0-9._-]+`)
)

// tenantOf returns the tenant and the name of a request's caller, or else the refusal. The log never has the name, which may hold secrets.
func (c *config) tenantOf(r *http.Request) (string, *string, *wire.Response) {
	if c.oneCaller {
		return c.tenant, nil, nil
	}

	caller := c.caller(r)
	switch {
	case strings.TrimSpace(caller) == "" || printedNil.MatchString(caller):
		c.client.WarnOnce(c.operation, "a request is refused, since its caller is unknown: put the middleware inside authentication, "+
			"and exempt public routes")
		return "", nil, noCaller()
	case isPrinted(caller) || slices.ContainsFunc(tokenPiece.FindAllString(caller, -1), isExpiringJWT):
		// A retry would come from another tenant, and run again.
		c.client.WarnOnce(c.operation, "a request is refused, since its caller can change between tries: return the client's id "+
			"from Caller, not a token that expires, or what fmt prints of an object or a pointer")
		return "", nil, unstableCaller()
	case !wire.IsName(caller, maxCaller):
		return c.tenant + "/" + wire.Digest([]byte(caller)), &caller, nil
	}
	return c.tenant + "/" + caller, &caller, nil
}

func isPrinted(caller string) bool {
	return printedObject.MatchString(caller) && !bracedGUID.MatchString(caller) || printedAddress.MatchString(caller)
}

func isExpiringJWT(piece string) bool {
	parts := strings.Split(piece, ".")
	if len(parts) != 3 {
		return false
	}
	var claims map[string]json.RawMessage
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims["exp"] != nil
}
