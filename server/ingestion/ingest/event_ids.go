package ingest

import "time"

// randomBuffer is how many random bytes are read at once; an eventId needs ten.
const randomBuffer = 640

// eventIDs makes UUIDs of version 7: 48 bits of milliseconds, then random bits. IDs of the same
// millisecond have no order.
type eventIDs struct {
	now    func() time.Time
	random func([]byte)
	buf    [randomBuffer]byte
	left   int  // unused bytes at the end of buf
	made   uint // number of IDs so far
}

func (x *eventIDs) next() (id [16]byte) {
	if x.left < 10 {
		x.random(x.buf[:])
		x.left = len(x.buf)
	}
	ms := uint64(x.now().UnixMilli())
	for i := range 6 {
		id[i] = byte(ms >> (40 - 8*i))
	}
	copy(id[6:], x.buf[len(x.buf)-x.left:])
	x.left -= 10
	id[6] = id[6]&0x0f | 0x70 // version
	id[8] = id[8]&0x3f | 0x80 // variant
	x.made++
	return id
}
