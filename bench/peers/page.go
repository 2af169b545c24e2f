package peers

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"strings"

	"github.com/dustin/go-humanize"
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
	"bar": func(t Times, q Question) template.CSS { // the longest bar of a question has the whole width
		longest := 0.0
		for _, other := range q.Times {
			longest = max(longest, other.Median)
		}
		return template.CSS(fmt.Sprintf("width:%.2f%%", 100*t.Median/max(longest, 0.001)))
	},
	"ms": func(v float64) string {
		switch {
		case v >= 1000:
			return humanize.Comma(int64(v))
		case v >= 100:
			return fmt.Sprintf("%.0f", v)
		}
		return fmt.Sprintf("%.1f", v)
	},
	"factor": func(v float64) string {
		if v >= 10 {
			return fmt.Sprintf("%.0f", v)
		}
		return fmt.Sprintf("%.1f", v)
	},
	"title": func(name string) string { return strings.ToUpper(name[:1]) + name[1:] },
	"short": func(system string) string { // without its version
		name, _, _ := strings.Cut(system, " ")
		return name
	},
	"mib":       func(bytes int64) string { return humanize.Comma(bytes >> 20) },
	"gib":       func(bytes int64) string { return fmt.Sprintf("%.0f", float64(bytes)/(1<<30)) },
	"thousands": humanize.Comma,
	"whole":     func(v float64) string { return humanize.Comma(int64(v)) },
	"decimals":  func(v float64) string { return fmt.Sprintf("%.1f", v) },
}).Parse(pageText))

// WritePage writes the report as an HTML page with a chart, which needs no other file.
func (r *Report) WritePage(out io.Writer) error {
	var slower, compared []Question
	for _, q := range r.Questions {
		if q.Ratio > 0 {
			compared = append(compared, q)
			if q.Ratio < 1 {
				slower = append(slower, q)
			}
		}
	}
	var names []string
	if len(r.Questions) > 0 {
		for _, t := range r.Questions[0].Times[1:] {
			names = append(names, t.System)
		}
	}
	return pageTemplate.Execute(out, struct {
		*Report
		Compared, Slower []Question
		Faster           int
		Peers            string
	}{r, compared, slower, len(compared) - len(slower), strings.Join(names, " and ")})
}
