package compat

// Sorting assigns the properties of a protocol's events to properties and context.
type Sorting struct {
	// Context maps a property to a member of the context: the nested object, or "" for the context
	// itself, and the name. All protocols use the same names.
	Context map[string][2]string
	// Dropped are properties that are stored elsewhere, or that only concern the transport.
	Dropped map[string]bool
	// NullDropped are properties that are dropped if they are null.
	NullDropped map[string]bool
}

// Sort adds members to the properties and the context of an event. If several have the same place
// in the context, the first one wins.
func (s *Sorting) Sort(members Object, properties, context *Fields) {
	for i := range members {
		m := &members[i]
		null := string(m.Value) == "null"
		if s.Dropped[string(m.Name)] || null && s.NullDropped[string(m.Name)] {
			continue
		}
		to, ok := s.Context[string(m.Name)]
		if !ok {
			properties.Copy(m)
			continue
		}
		if null {
			continue
		}
		in := context
		if to[0] != "" {
			in = in.In(to[0])
		}
		if in.Has(to[1]) {
			properties.Copy(m)
			continue
		}
		in.Set(to[1], m.Value)
	}
}
