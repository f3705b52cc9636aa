package hapaxhttp

import (
	"net/http"
	"regexp"
	"strings"

	"hapax/internal/wire"
)

const (
	maxCaller    = 63 // A longer name could equal the hash of another.
	callerRemedy = "return the client's id from Caller, not what fmt prints of an object or a pointer"
)

// What fmt prints of values that are no ids.
var (
	printedNil     = regexp.MustCompile(`^(<nil>|%!\w\(<nil>\))$`)
	printedObject  = regexp.MustCompile(`^(&?\{[^"]|&?map\[|%!\w\()`)
	printedAddress = regexp.MustCompile(`(^|[ :=({[])0x[0-9a-f]{9,12}($|[ ,)}\]])`)
)

func (c *config) tenantOf(r *http.Request) (tenant string, ok bool) {
	if c.oneCaller {
		return c.tenant, true
	}
	caller := c.caller(r)
	if strings.TrimSpace(caller) == "" || printedNil.MatchString(caller) || !c.mayBeStable(caller) {
		return "", false
	}
	if !wire.IsName(caller, maxCaller) {
		caller = wire.Digest([]byte(caller))
	}
	return c.tenant + "/" + caller, true
}

// mayBeStable reports false for a caller with a memory address, which would give each try a tenant of its own.
// A bare address could be an id, so only Strict refuses it. The log never has the caller, which may hold secrets.
func (c *config) mayBeStable(caller string) bool {
	isObject := printedObject.MatchString(caller)
	hasAddress := (isObject || strings.HasPrefix(caller, "0x")) && printedAddress.MatchString(caller)
	switch {
	case hasAddress && (isObject || c.route.Strict):
		c.client.WarnOnce(c.operation, "a caller with a memory address is refused: "+callerRemedy)
		return false
	case hasAddress || isObject:
		c.client.WarnOnce(c.operation, "if a caller's text changes between two tries, the request runs twice: "+callerRemedy)
	}
	return true
}
