package lease

import (
	"context"
	"net/http"
	"reflect"

	"hapax/internal/wire"
)

type (
	heldKey      wire.Address
	innermostKey struct{}
)

// ginContextKey is gin.ContextKey, under which a *gin.Context returns itself.
const ginContextKey = "_gin-gonic/gin/contextkey"

// Value is ctx.Value, but also finds the values of Gin's request. Gin's context is a context.Context, and hides them.
func Value(ctx context.Context, key any) any {
	if value := ctx.Value(key); value != nil {
		return value
	}

	gin := reflect.Indirect(reflect.ValueOf(ctx.Value(ginContextKey)))
	if gin.Kind() != reflect.Struct || !gin.FieldByName("Request").IsValid() {
		return nil
	}
	if r, _ := gin.FieldByName("Request").Interface().(*http.Request); r != nil {
		return r.Context().Value(key)
	}
	return nil
}

// IsHeld reports whether ctx comes from work that holds the claim of this address.
func IsHeld(ctx context.Context, address wire.Address) bool {
	l, ok := Value(ctx, heldKey(address)).(*Lease)
	return ok && l.held.Err() == nil
}

// NoteClaim notes that the work from which ctx comes, if there is any, makes a claim of its own. It has then begun.
func NoteClaim(ctx context.Context) {
	if l, ok := Value(ctx, innermostKey{}).(*Lease); ok {
		l.noteBegun()
	}
}

func (l *Lease) addTo(ctx context.Context) context.Context {
	return context.WithValue(context.WithValue(ctx, heldKey(l.grant.Address), l), innermostKey{}, l)
}
