package query

import (
	"context"

	"spoor/engine/query/parser"
)

// FeatureWarnings returns what is probably a mistake in a feature, such as an event that nobody has sent.
func (e *Engine) FeatureWarnings(ctx context.Context, f *parser.Feature) ([]string, error) {
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	q := &parser.Query{Kind: parser.KindEvents, TZ: parser.DefaultTZ, Range: parser.Range{Last: parser.DefaultLast}, Where: f.Where}
	x := e.open(ctx, q, view)
	if _, err := x.Select(&f.Of); err != nil {
		return nil, err
	}
	if f.Agg.HasField() && f.Since == 0 {
		x.Field(&f.Field)
	}
	return x.Warned(), nil
}
