package hapaxhttp

import (
	"context"
	"net/http"
	"reflect"
)

type recorderKey struct{}

// ginContextKey is gin.ContextKey, under which a *gin.Context returns itself.
const ginContextKey = "_gin-gonic/gin/contextkey"

// recorderOf finds the recorder of a request's context. Gin's is a context.Context too, but hides the values of its request.
func recorderOf(ctx context.Context) (*recorder, bool) {
	if rec, ok := ctx.Value(recorderKey{}).(*recorder); ok {
		return rec, true
	}

	gin := reflect.Indirect(reflect.ValueOf(ctx.Value(ginContextKey)))
	if gin.Kind() != reflect.Struct || !gin.FieldByName("Request").IsValid() {
		return nil, false
	}
	r, _ := gin.FieldByName("Request").Interface().(*http.Request)
	if r == nil {
		return nil, false
	}
	rec, ok := r.Context().Value(recorderKey{}).(*recorder)
	return rec, ok
}
