package reports

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/table"
	"spoor/server/analytics/boards"
	"spoor/server/analytics/queries"
	"spoor/server/analytics/reports/chart"
	"spoor/server/core/docstore"
	"spoor/server/delivery/notify"
)

// content is what a report shows, in the words and numbers of its language.
type content struct {
	lang     *language
	Title    string
	IsTest   bool
	Text     string // description of the dashboard
	Period   string
	Zone     string
	Link     string // to the dashboard; may be empty
	Sections []section
	LeftOut  string // that there are more charts
}

// section is one chart, list or text.
type section struct {
	Title    string
	Text     string // of a text tile, or a note
	Period   string // if it is not that of the report
	Headline string // the most important number
	Detail   string // beside it
	Change   string // from the previous period
	Note     string // instead of a result, or below it
	Table    *excerpt

	chart   *chart.Chart
	Picture []byte // PNG
}

// excerpt is the first rows of a table. Its first column has names, and the others have numbers.
type excerpt struct {
	table.Table
	Total  int    // rows, of which some are left out
	More   string // that there are more rows
	Lines  int    // so many of the first rows have a line in the chart
	IsHeat bool   // the cells have shades
	// RepeatsChart is set if the table has the same numbers as the chart.
	RepeatsChart bool
}

func newExcerpt(columns ...string) *excerpt {
	t := &excerpt{}
	for i, name := range columns {
		t.Columns = append(t.Columns, table.Column{Name: name, IsNumber: i > 0})
	}
	return t
}

// add adds a row. Its bar shows an amount, which limited makes a share.
func (t *excerpt) add(amount float64, texts ...string) {
	row := make([]table.Cell, len(texts))
	for i := range texts {
		row[i].Show = texts[i]
	}
	row[0].Bar = amount
	t.Rows = append(t.Rows, row)
}

// Limits of one report. Gmail cuts off a mail after 102 KB of HTML.
const (
	maxSections  = 25
	maxRows      = 10
	maxLines     = 8
	maxCohorts   = 8
	maxTextRunes = 1000
)

// source is a query that a report shows.
type source struct{ title, note, text, query string }

// sources returns the title of what a report shows, and its parts.
func (r *Reports) sources(report *Report) (about boards.Board, list []source, err error) {
	switch {
	case report.Board != "":
		board := docstore.Open(r.documents, &boards.Boards).Find(report.Board)
		if board == nil {
			return about, nil, invalid("the dashboard %.100q does not exist", report.Board)
		}
		about = *board
		for _, tile := range about.Tiles {
			list = append(list, source{tile.Title, tile.Note, tile.Text, tile.Query})
		}
		return about, list, nil
	case report.SavedQuery != "":
		saved := docstore.Open(r.documents, &queries.SavedQueries).Find(report.SavedQuery)
		if saved == nil {
			return about, nil, invalid("the saved query %.100q does not exist", report.SavedQuery)
		}
		return about, []source{{note: saved.Description, query: saved.Query}}, nil
	}
	return about, []source{{query: report.Query}}, nil
}

// compose runs the queries of a report that was due at a time.
func (r *Reports) compose(ctx context.Context, report *Report, due time.Time) (*content, error) {
	about, sources, err := r.sources(report)
	if err != nil {
		return nil, err
	}
	covered, err := parser.Parse("trend count of any " + report.Schedule.period() + " tz \"" + report.Schedule.Zone + "\"")
	if err != nil {
		return nil, err
	}
	lang := languages[report.Language]
	c := &content{
		lang: lang, Title: report.Title, Text: plain(about.Description), Zone: report.Schedule.Zone, Link: r.linkTo(report),
	}
	if !report.OwnPeriods {
		c.Period = periodOf(lang, covered, due)
	}
	for i, each := range sources {
		if len(c.Sections) == maxSections {
			c.LeftOut = fmt.Sprintf(lang.moreCharts, lang.count(len(sources)-i))
			break
		}
		if each.text != "" {
			c.Sections = append(c.Sections, section{Title: each.title, Text: plain(each.text)})
			continue
		}
		filters := parser.Filters{Period: about.Period, Where: about.Where, Zone: report.Schedule.Zone, Compare: true}
		if !report.OwnPeriods {
			filters.Period = report.Schedule.period()
		}
		s, err := r.runSection(ctx, composer{lang: lang, due: due}, each.query, filters)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", cmp.Or(each.title, report.Title), err)
		}
		if s.Period == c.Period {
			s.Period = ""
		}
		s.Title = each.title
		s.Text = plain(each.note)
		c.Sections = append(c.Sections, *s)
	}
	c.brief()
	return c, nil
}

// maxDetailed is the number of sections up to which a report lists the numbers in its charts.
const maxDetailed = 4

// brief leaves out what would make a long report unreadable.
func (c *content) brief() {
	for i := range c.Sections {
		s := &c.Sections[i]
		if s.Table != nil && s.Table.RepeatsChart && len(c.Sections) > maxDetailed {
			s.Table = nil
		}
		if s.Detail == s.Title {
			s.Detail = ""
		}
	}
}

var markdownLink = regexp.MustCompile(`\[([^\]]+)\]\(([^)\s]+)\)`)

// plain returns Markdown without the marks that people would see.
func plain(text string) string {
	lines := strings.Split(markdownLink.ReplaceAllString(text, "$1 ($2)"), "\n")
	for i := range lines {
		lines[i] = strings.NewReplacer("**", "", "`", "").Replace(strings.TrimLeft(lines[i], "# "))
	}
	return notify.Truncate(strings.TrimSpace(strings.Join(lines, "\n")), maxTextRunes)
}

// periodOf writes the time range of a query.
func periodOf(lang *language, q *parser.Query, now time.Time) string {
	from, to := q.Times(now)
	return lang.period(time.UnixMicro(from).In(q.Location()), time.UnixMicro(to).In(q.Location()))
}

// keepsPeriod reports whether a query looks at the development of people over several periods. A single one, such as
// the last day, would leave nothing to see.
func keepsPeriod(q *parser.Query) bool {
	switch q.Kind {
	case parser.KindRetention, parser.KindLifecycle, parser.KindStickiness, parser.KindExperiment:
		return true
	}
	return false
}

// runSection runs a query at the time at which the report was due.
func (r *Reports) runSection(ctx context.Context, c composer, text string, filters parser.Filters) (*section, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, err
	}
	c.before = c.lang.before[""]
	if keepsPeriod(q) {
		filters.Period = ""
	} else if unit := strings.TrimPrefix(filters.Period, "last "); q.Comparison == nil && c.lang.before[unit] != "" {
		c.before = c.lang.before[unit]
	} else if q.Comparison == nil && filters.Period == "yesterday" {
		c.before = c.lang.before["day"]
	}
	if q, err = q.WithFilters(filters); err != nil {
		return nil, err
	}
	if q.ListsPersons() && q.Kind != parser.KindUsers {
		return &section{Note: c.lang.isPrivate}, nil
	}
	result, err := r.Query(ctx, q.Resolved(c.due))
	if err != nil {
		return nil, err
	}
	c.query = q
	s, err := c.section(q.Kind, result)
	if err != nil {
		return nil, err
	}
	s.Period = periodOf(c.lang, q, c.due)
	if s.chart != nil {
		if s.chart.Format == nil {
			s.chart.Format = c.lang.short
		}
		if s.Picture, err = s.chart.PNG(); err != nil {
			return nil, fmt.Errorf("draw a chart: %w", err)
		}
	}
	return s, nil
}

// linkTo returns the URL of what a report shows; "" if nobody knows the address of the dashboard.
func (r *Reports) linkTo(report *Report) string {
	switch {
	case r.Dashboard == "":
		return ""
	case report.Board != "":
		return r.Dashboard + "/#/dashboards/" + url.PathEscape(report.Board)
	case report.SavedQuery != "":
		return r.Dashboard + "/#/saved/" + url.PathEscape(report.SavedQuery)
	}
	return r.Dashboard + "/#/explore?q=" + url.QueryEscape(report.Query)
}
