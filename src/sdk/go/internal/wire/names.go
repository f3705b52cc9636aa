package wire

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
)

// MaxTenantSegments is the depth of the deepest tenant.
const MaxTenantSegments = 4

// IsName reports whether text is 1 to limit of the characters that tenants and operations may have.
func IsName(text string, limit int) bool {
	return text != "" && len(text) <= limit && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789._-") == ""
}

// CheckTenant refuses a tenant that a node would refuse.
func CheckTenant(tenant string) error {
	for i, segment := range strings.Split(tenant, "/") {
		if i == MaxTenantSegments || !IsName(segment, 64) {
			return fmt.Errorf("the tenant %q is not 1 to 4 segments joined by /, each 1 to 64 of a-z 0-9 . _ -", tenant)
		}
	}
	return nil
}

// CheckOperation refuses an operation that a node would refuse.
func CheckOperation(operation string) error {
	if !IsName(operation, 128) {
		return fmt.Errorf("the operation %q is not 1 to 128 of a-z 0-9 . _ -", operation)
	}
	return nil
}

// Holder returns the name of this process, as a record shows it to operators.
var Holder = sync.OnceValue(func() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%s, pid %d", Clip(host, 100), os.Getpid())
})

var hashedSegment = regexp.MustCompile(`\b[0-9a-f]{64}\b`)

// ShownTenant returns a tenant for a log. A hashed segment may be that of a credential, which a reader could then guess offline.
func ShownTenant(tenant string) string {
	return hashedSegment.ReplaceAllString(tenant, "~hash")
}
