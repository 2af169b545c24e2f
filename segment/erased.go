package segment

import (
	"slices"
	"strings"
)

// ErasedPrefix starts the name of a section of deleted events. It is not valid UTF-8, so no event
// has such a name, and it sorts after all names. The original event name follows. Rows keep their
// eventId, so that duplicates are still recognized, and their day of receipt, which limits for how
// long. Everything else is removed: person 0, at the start of the day. The persons of a day do not
// include them.
const ErasedPrefix = "\xff"

// Erased reports whether the section holds deleted events. Queries skip it.
func (s *Section) Erased() bool { return strings.HasPrefix(s.name, ErasedPrefix) }

// Hide hides the columns of a path and its nested fields. It is safe to call while others read the
// section.
func (s *Section) Hide(path string) {
	for !s.IsHidden(path) {
		old := s.hidden.Load()
		var hidden []string
		if old != nil {
			hidden = slices.Clone(*old)
		}
		hidden = append(hidden, path)
		s.hidden.CompareAndSwap(old, &hidden)
	}
}

// IsHidden reports whether Hide covers a path.
func (s *Section) IsHidden(path string) bool {
	h := s.hidden.Load()
	return h != nil && covers(*h, path)
}

// covers reports whether a path is one of some, or a nested field of one.
func covers(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(outer string) bool {
		return path == outer || len(path) > len(outer) && path[len(outer)] == '.' && path[:len(outer)] == outer
	})
}
