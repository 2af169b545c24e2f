package compat

import "bytes"

// Claimant is a Dialect that shares some root paths with others. The body determines which one
// handles a request.
type Claimant interface {
	Dialect
	// Claims reports whether a body belongs to the protocol. body is the object, or the first
	// object of an array.
	Claims(path string, body Object) bool
}

// shared handles a request to a shared path.
type shared struct {
	Dialect // formats errors; initially the first protocol that has the path
	path    string
	run     Handler // of Dialect
	others  []Claimant
}

// serve passes the request to the protocol to which its body belongs.
func (s *shared) serve(x *Exchange) error {
	data, err := x.Form()
	if err != nil {
		return err
	}

	body := firstObject(data)
	for _, d := range s.others {
		if d.Claims(s.path, body) {
			s.Dialect, s.run = d, d.Find(s.path, true)
			break
		}
	}
	return s.run(x)
}

// firstObject returns an object, or the first object of an array, or nil.
func firstObject(data []byte) Object {
	if p := SkipSpace(data, 0); p < len(data) && data[p] == '[' {
		p = SkipSpace(data, p+1)
		data = data[p:max(p, SkipValue(data, p))]
	}
	body, _ := Split(nil, data) // nil unless it is an object
	return body
}

// jsonOf reports whether data starts like a JSON object or array.
func jsonOf(data []byte) bool {
	first := bytes.TrimLeft(data, " \t\r\n\xef\xbb\xbf")
	return len(first) > 0 && (first[0] == '{' || first[0] == '[')
}
