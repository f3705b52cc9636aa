package exact

import (
	"reflect"
	"sync"
)

// byType remembers what find returns for each type: reflection costs far more than writing a value.
type byType[T any] struct{ found sync.Map }

func (b *byType[T]) get(t reflect.Type, find func(reflect.Type) T) T {
	found, ok := b.found.Load(t)
	if !ok {
		found, _ = b.found.LoadOrStore(t, find(t))
	}
	return found.(T)
}
