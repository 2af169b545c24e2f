package reports

import (
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"math"
	"strings"

	"github.com/mattn/go-runewidth"

	"spoor/server/delivery/notify"
)

//go:embed mail.html
var mailText string

// The template escapes everything that comes from events.
var mailTemplate = template.Must(template.New("mail").Funcs(template.FuncMap{
	"hex": hex, "shade": shade, "percent": func(share float64) float64 { return max(1, math.Round(100*share)) },
}).Parse(mailText))

type mailPage struct {
	*content
	Lang, Subject, Summary string
	Zone, Because          string
	L                      struct{ OpenDashboard, Unsubscribe string }
	Sections               []mailSection
	Unsubscribe            string
}

type mailSection struct {
	section
	Source template.URL // of the picture
}

// subject says what a mail is about, in the list of mails.
func (c *content) subject() string {
	title := c.Title
	if c.Period != "" {
		title += ": " + c.Period
	}
	if c.IsTest {
		return fmt.Sprintf(c.lang.test, title)
	}
	return title
}

// summary is what mail programs show below the subject.
func (c *content) summary() string {
	var parts []string
	for i := range c.Sections {
		if s := &c.Sections[i]; s.Headline != "" && len(parts) < 3 {
			text := s.Title + ": " + s.Headline
			if s.Title == "" {
				text = s.Headline + " " + s.Detail
			}
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, " · ")
}

// html returns the report as a page. source returns the URL of a picture by its position.
func (c *content) html(unsubscribe string, source func(int) string) (string, error) {
	page := mailPage{
		content: c, Lang: c.lang.code, Subject: c.subject(), Summary: c.summary(), Unsubscribe: unsubscribe,
		Zone: fmt.Sprintf(c.lang.zone, c.Zone),
	}
	page.L.OpenDashboard = c.lang.openDashboard
	page.L.Unsubscribe = c.lang.unsubscribe
	if unsubscribe != "" {
		page.Because = fmt.Sprintf(c.lang.because, c.Title)
	}
	for i := range c.Sections {
		s := mailSection{section: c.Sections[i]}
		if s.Picture != nil {
			s.Source = template.URL(source(i)) //nolint:gosec // It is made here, not from events.
		}
		page.Sections = append(page.Sections, s)
	}
	var out strings.Builder
	if err := mailTemplate.Execute(&out, page); err != nil {
		return "", fmt.Errorf("write the mail: %w", err)
	}
	return out.String(), nil
}

// preview returns a page with its pictures inside.
func (c *content) preview() (string, error) {
	return c.html("", func(i int) string {
		return "data:image/png;base64," + base64.StdEncoding.EncodeToString(c.Sections[i].Picture)
	})
}

func pictureName(i int) string { return fmt.Sprintf("chart%d.png", i+1) }

// mail returns the message for one reader.
func (c *content) mail(unsubscribe string) (notify.Message, error) {
	page, err := c.html(unsubscribe, func(i int) string { return "cid:" + pictureName(i) })
	if err != nil {
		return notify.Message{}, err
	}
	m := notify.Message{Title: c.subject(), Text: c.text(plainText), Link: c.Link, HTML: page, Unsubscribe: unsubscribe}
	if unsubscribe != "" {
		m.Text += "\n" + c.lang.unsubscribe + ": " + unsubscribe + "\n"
	}
	for i := range c.Sections {
		if picture := c.Sections[i].Picture; picture != nil {
			m.Pictures = append(m.Pictures, notify.Picture{Name: pictureName(i), PNG: picture})
		}
	}
	return m, nil
}

// textStyle says how a report is written as text.
type textStyle struct {
	fence, bold string // around tables and titles
	limit       int    // bytes; 0: none
	rows        int    // of a table
}

var (
	plainText = textStyle{rows: maxRows}
	slackText = textStyle{fence: "```", bold: "*", limit: 3500, rows: 5}
	// discordText leaves room for the title and the link in a message of 2000 characters.
	discordText = textStyle{fence: "```", bold: "**", limit: 1600, rows: 5}
)

// styleOf returns how a kind of channel shows text.
func styleOf(kind string) textStyle {
	switch kind {
	case notify.Slack:
		return slackText
	case notify.Discord:
		return discordText
	}
	return plainText
}

// text returns the report without pictures, for mail programs that show no HTML and for chats.
func (c *content) text(style textStyle) string {
	var out strings.Builder
	if c.Text != "" {
		out.WriteString(c.Text + "\n\n")
	}
	leftOut := c.LeftOut
	for i := range c.Sections {
		part := c.Sections[i].text(style, c.lang)
		if style.limit > 0 && out.Len()+len(part) > style.limit {
			leftOut = fmt.Sprintf(c.lang.moreCharts, c.lang.count(len(c.Sections)-i))
			break
		}
		out.WriteString(part + "\n")
	}
	if leftOut != "" {
		out.WriteString(leftOut + "\n")
	}
	out.WriteString(fmt.Sprintf(c.lang.zone, c.Zone))
	return out.String()
}

func (s *section) text(style textStyle, lang *language) string {
	var out strings.Builder
	line := func(parts ...string) {
		if text := strings.TrimSpace(strings.Join(parts, " ")); text != "" {
			out.WriteString(text + "\n")
		}
	}
	if s.Title != "" {
		line(style.bold + s.Title + style.bold)
	}
	line(s.Period)
	line(s.Text)
	line(s.Headline, s.Detail)
	line(s.Change)
	line(s.Note)
	if s.Table != nil {
		rows := s.Table.text(style.rows)
		if style.fence != "" {
			rows = style.fence + "\n" + strings.ReplaceAll(rows, "`", "'") + style.fence + "\n"
		}
		out.WriteString(rows)
		if hidden := s.Table.Total - style.rows; hidden > 0 {
			line(lang.more(hidden))
		}
	}
	return out.String()
}

// maxTextColumn is the width of names in letters, so that a row fits on a phone.
const maxTextColumn = 28

// text aligns the columns.
func (t *excerpt) text(limit int) string {
	rows := [][]string{nil}
	for _, c := range t.Columns {
		rows[0] = append(rows[0], c.Name)
	}
	for _, row := range t.Rows[:min(limit, len(t.Rows))] {
		var cells []string
		for _, cell := range row {
			cells = append(cells, strings.Join(strings.Fields(cell.Show), " "))
		}
		rows = append(rows, cells)
	}
	widths := make([]int, len(t.Columns))
	for _, cells := range rows {
		cells[0] = runewidth.Truncate(cells[0], maxTextColumn, "…")
		for i, cell := range cells {
			widths[i] = max(widths[i], runewidth.StringWidth(cell))
		}
	}
	var out strings.Builder
	for _, cells := range rows {
		written := runewidth.FillRight(cells[0], widths[0])
		for i, cell := range cells[1:] {
			written += "  " + runewidth.FillLeft(cell, widths[i+1])
		}
		out.WriteString(strings.TrimRight(written, " ") + "\n")
	}
	return out.String()
}
