package result

import "reflect"

// JSONSize estimates the bytes of a result as JSON, without encoding it. It stops counting beyond limit: a small result can repeat a long
// string any number of times.
func JSONSize(result any, limit int) int {
	s := sizer{limit: limit}
	s.add(reflect.ValueOf(result))
	return s.bytes
}

type sizer struct{ bytes, limit int }

func (s *sizer) add(v reflect.Value) {
	const nameBytes, numberBytes = 12, 12
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		s.add(v.Elem())
	case reflect.String:
		s.addString(v.String())
	case reflect.Struct:
		for i := range v.NumField() {
			s.bytes += nameBytes
			s.add(v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 { // JSON already
			s.bytes += v.Len()
			return
		}
		for i := 0; i < v.Len() && s.bytes <= s.limit; i++ {
			s.bytes++
			s.add(v.Index(i))
		}
	case reflect.Invalid, reflect.Bool:
	default:
		s.bytes += numberBytes
	}
}

func (s *sizer) addString(str string) {
	s.bytes += len(str)
	for i := range len(str) {
		if str[i] < ' ' {
			s.bytes += len(`\u0000`) - 1
		}
	}
}
