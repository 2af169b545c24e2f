package feed

import (
	"context"
	"fmt"
	"sort"

	"spoor/engine/query"
)

const (
	// maxResuming is how many clients read what they have missed at once.
	maxResuming = 4
	// maxMissedPages is how many pages a client gets that was away; the rest is skipped.
	maxMissedPages = 20
)

// Subscription is one client of a stream. It only has a position; the events belong to the stream.
type Subscription struct {
	hub    *Hub
	stream *stream

	position query.Position
	resumes  bool  // it still has to read what it has missed
	missed   int   // pages of that so far
	counted  int64 // events of the stream up to the position; -1 if unknown
}

// Close ends the subscription.
func (s *Subscription) Close() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.stream.clients--
}

// Beat tells the client its position.
func (s *Subscription) Beat() []byte { return fmt.Appendf(nil, "id: %s\n\n", s.position) }

// Next returns the next events as text that must not be changed. changed is closed when there may be more; nil if there
// are more now.
func (s *Subscription) Next(ctx context.Context) (text [][]byte, changed <-chan struct{}, err error) {
	if s.resumes {
		text, err = s.resume(ctx)
		if len(text) > 0 || err != nil {
			return text, nil, err
		}
	}
	st := s.stream
	st.mu.Lock()
	defer st.mu.Unlock()
	first := sort.Search(len(st.chunks), func(i int) bool { return st.chunks[i].end.Received > s.position.Received })
	if s.counted < 0 {
		if st.dropped > s.position.Received {
			s.resumes = true
			return nil, nil, nil
		}
		s.counted = st.total
		if first < len(st.chunks) {
			s.counted = st.chunks[first].before
		}
	}
	if first < len(st.chunks) {
		c := st.chunks[first]
		if lost := c.before - s.counted; lost > 0 {
			text = append(text, skippedText(lost))
		}
		text = append(text, c.after(s.position.Received))
		s.position = c.end
		s.counted = c.before + int64(len(c.events))
		return text, nil, nil // one at a time, so that a slow client does not hold many
	}
	if st.position.Received >= s.position.Received {
		s.position = st.position
	}
	s.counted = st.total
	return text, st.changed, nil
}

// resume returns the next page of the events between the position of a client that has come back and now. It is one page
// at a time, because each client keeps its own until it is sent.
func (s *Subscription) resume(ctx context.Context) (text [][]byte, err error) {
	select {
	case s.hub.resuming <- struct{}{}:
		defer func() { <-s.hub.resuming }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for ; s.missed < maxMissedPages; s.missed++ {
		page, err := s.stream.reader.Read(ctx, s.position, pageSize)
		if err != nil {
			return nil, err
		}
		if len(page.Events) > 0 {
			text = [][]byte{newChunk(page, s.position, false).text}
		}
		s.position = page.Next
		if !page.More {
			s.resumes = false
			s.missed = 0
			s.counted = -1
			return text, nil
		}
		if text != nil {
			s.missed++
			return text, nil
		}
	}
	s.resumes = false
	s.missed = 0
	st := s.stream
	st.mu.Lock()
	defer st.mu.Unlock()
	s.position = st.position
	s.counted = st.total
	return [][]byte{skippedText(0)}, nil
}
