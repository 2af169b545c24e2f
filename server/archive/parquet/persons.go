package parquet

import (
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
)

// Person is an id or the traits of a person. A file of persons has these columns:
//
//	userId       string, optional: absent for visitors who never signed in
//	anonymousId  string, optional: absent for users without an anonymous history
//	traits       string, optional: JSON, in the first row of the person
//
// The rows of a person are adjacent, oldest link first.
type Person struct {
	UserID      *string `parquet:"userId,optional,zstd"`
	AnonymousID *string `parquet:"anonymousId,optional,zstd"`
	Traits      *string `parquet:"traits,optional,zstd"`
}

// PersonWriter writes a file of persons.
type PersonWriter struct {
	w    *parquet.GenericWriter[Person]
	rows int
	held groupSize
}

// NewPersonWriter starts a file.
func NewPersonWriter(out io.Writer, keys Keys) *PersonWriter {
	return &PersonWriter{w: parquet.NewGenericWriter[Person](out,
		parquet.Compression(codec), parquet.MaxRowsPerRowGroup(groupRows),
		parquet.CreatedBy(createdBy, "1", ""), keys.writing())}
}

// Rows returns the number of rows.
func (w *PersonWriter) Rows() int { return w.rows }

// Add adds a person. traits is a JSON object.
func (w *PersonWriter) Add(userID []byte, anonymousIDs [][]byte, traits []byte) error {
	rows := make([]Person, 0, max(1, len(anonymousIDs)))
	for _, a := range anonymousIDs {
		rows = append(rows, Person{AnonymousID: new(string(a))})
	}
	if len(rows) == 0 {
		rows = append(rows, Person{})
	}
	if userID != nil {
		text := string(userID)
		for i := range rows {
			rows[i].UserID = &text
		}
	}
	if text := string(traits); text != "{}" && text != "" {
		rows[0].Traits = &text
	}
	n, err := w.w.Write(rows)
	w.rows += n
	if err != nil {
		return fmt.Errorf("write person as Parquet: %w", err)
	}
	return w.held.add(len(traits), tableGroupBytes, w.w) // ids are short
}

// Close writes the footer.
func (w *PersonWriter) Close() error {
	if err := w.w.Close(); err != nil {
		return fmt.Errorf("write Parquet footer: %w", err)
	}
	return nil
}

// EachPerson calls f with the rows of a file of persons.
func (k Keys) EachPerson(in io.ReaderAt, size int64, f func(*Person) error) (err error) {
	file, err := k.open(in, size)
	if err != nil {
		return err
	}
	defer recovered(&err)
	r := parquet.NewGenericReader[Person](file)
	defer r.Close()
	var rows [512]Person
	for {
		n, err := r.Read(rows[:])
		for i := range rows[:n] {
			if err := f(&rows[i]); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read persons from Parquet: %w", err)
		}
	}
}
