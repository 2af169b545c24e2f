package event

import (
	"strconv"
)

// shape is a short string that records how an event was written. Usually all rows of a batch share
// it:
//
//   - no timestamp
//     i                 milliseconds
//     T3Z  t0+02:00     RFC 3339: T or t, digits of the fraction, time zone as written
//     T9.789Z           digits beyond microseconds after the point
//
// If one of userId, anonymousId, properties and context was null or empty, a space and a letter for
// each follow: n for null, e for an empty string or object, and a point for neither.
type shape struct {
	form  timeForm
	empty [4]emptiness
}

type emptiness uint8

const (
	notEmpty   emptiness = iota // absent, or with a value
	nullMember                  // null
	emptyValue                  // "" or {}
)

// Indexes into shape.empty.
const (
	emptyUser = iota
	emptyAnon
	emptyProperties
	emptyContext
)

var (
	emptyLetters = [...]byte{notEmpty: '.', nullMember: 'n', emptyValue: 'e'}
	emptyNames   = [4]string{"userId", "anonymousId", "properties", "context"}
	emptyStrings = [4]string{`""`, `""`, `{}`, `{}`}
)

func (s *shape) appendText(dst, extra []byte) []byte {
	switch f := &s.form; f.kind {
	case timeAbsent:
		dst = append(dst, '-')
	case timeInteger:
		dst = append(dst, 'i')
	case timeText:
		if f.lowerT {
			dst = append(dst, 't')
		} else {
			dst = append(dst, 'T')
		}
		dst = strconv.AppendUint(dst, uint64(f.places), 10)
		if len(extra) > 0 {
			dst = append(append(dst, '.'), extra...)
		}
		dst = append(dst, f.zone)
		if f.zone == '+' || f.zone == '-' {
			dst = append2(dst, int64(f.offset/60))
			dst = append2(append(dst, ':'), int64(f.offset%60))
		}
	}
	if s.empty != [4]emptiness{} {
		dst = append(dst, ' ')
		for _, e := range s.empty {
			dst = append(dst, emptyLetters[e])
		}
	}
	return dst
}

// parseShape parses what appendText wrote. ok is false for other strings, for example of rows that
// were not created by this package.
func parseShape(t []byte) (s shape, extra []byte, ok bool) {
	if n := len(t); n >= 6 && t[n-5] == ' ' {
		for i, c := range t[n-4:] {
			switch c {
			case 'n':
				s.empty[i] = nullMember
			case 'e':
				s.empty[i] = emptyValue
			}
		}
		t = t[:n-5]
	}
	if len(t) == 0 {
		return s, nil, false
	}
	f := &s.form
	switch t[0] {
	case '-':
		return s, nil, len(t) == 1
	case 'i':
		f.kind = timeInteger
		return s, nil, len(t) == 1
	case 'T', 't':
	default:
		return s, nil, false
	}
	f.kind, f.lowerT = timeText, t[0] == 't'
	i := digitsEnd(t, 1)
	places, err := strconv.ParseUint(string(t[1:i]), 10, 8)
	if err != nil {
		return s, nil, false
	}
	f.places = uint8(places)
	if i < len(t) && t[i] == '.' {
		end := digitsEnd(t, i+1)
		extra, i = t[i+1:end], end
	}
	if len(extra) != max(int(places)-microPlaces, 0) || i >= len(t) {
		return s, nil, false
	}
	f.zone = t[i]
	switch zone := t[i+1:]; f.zone {
	case 'Z', 'z':
		return s, extra, len(zone) == 0
	case '+', '-':
		if len(zone) != len("00:00") || digitsEnd(zone, 0) != 2 || digitsEnd(zone, 3) != 5 {
			return s, nil, false
		}
		h, m := int16(zone[0]-'0')*10+int16(zone[1]-'0'), int16(zone[3]-'0')*10+int16(zone[4]-'0')
		f.offset = h*60 + m
		return s, extra, true
	}
	return s, nil, false
}

// plainShape is the spelling of a time without a known shape: UTC, with as many digits as needed.
func plainShape(time int64) shape {
	s := shape{form: timeForm{kind: timeText, zone: 'Z'}}
	switch {
	case time%microsPerSecond == 0:
	case time%microsPerMilli == 0:
		s.form.places = 3
	default:
		s.form.places = microPlaces
	}
	return s
}

// shapeText returns the shape of the current event. It is valid until the next call. Events of one
// client usually share it.
func (d *Decoder) shapeText() []byte {
	f := &d.ev
	if len(f.ts.extra) == 0 && f.shape == d.lastShape && len(d.shapeBuf) > 0 {
		return d.shapeBuf
	}
	d.shapeBuf = f.shape.appendText(d.shapeBuf[:0], f.ts.extra)
	if d.lastShape = f.shape; len(f.ts.extra) > 0 {
		d.lastShape.form.kind = 0xff // the text has digits that the value does not have
	}
	return d.shapeBuf
}
