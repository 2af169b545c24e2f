package destinations

// Names returns the titles of all destinations.
func (d *Destinations) Names() []string {
	var names []string
	for _, document := range d.store.Documents(Document) {
		if destination, ok := d.read(document.Name); ok {
			names = append(names, destination.Title)
		}
	}
	return names
}
