package query

import (
	"math"
	"reflect"

	"spoor/engine/query/result"
)

// dropOverflows removes the numbers from a result that are infinite or NaN, such as the sum of two values of 1e308. JSON has no way
// to write them. It fails if the result cannot do without one.
func dropOverflows(a Result) error {
	if dropOverflowsIn(reflect.ValueOf(a)) {
		return result.Errorf(result.ErrTooMuch, "a number in the result is too large to calculate, because events have values such as 1e308")
	}
	return nil
}

// dropOverflowsIn sets optional numbers and intervals to nil if they have overflowed, and reports whether other such numbers remain.
// It leaves values of the type any alone: they come from events, or write their own JSON, like a range without an end.
func dropOverflowsIn(v reflect.Value) (remain bool) {
	switch v.Kind() {
	case reflect.Float64:
		return math.IsInf(v.Float(), 0) || math.IsNaN(v.Float())
	case reflect.Pointer:
		remain = dropOverflowsIn(v.Elem())
		if remain && v.CanSet() && v.Elem().Kind() != reflect.Struct {
			v.SetZero()
			return false
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			remain = dropOverflowsIn(v.Index(i)) || remain
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() { // exported
				remain = dropOverflowsIn(field) || remain
			}
		}
	}
	return remain
}
