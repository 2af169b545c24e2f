package governance

import (
	"net/http"
	"strconv"

	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/core/api"
)

// Duplicates counts the duplicates in a batch.
func (p *Pipeline) Duplicates(b *batch.Batch, duplicate []bool) {
	for i, is := range duplicate {
		if is {
			name, _ := b.Names.At(i)
			source, _ := b.Sources.At(i)
			p.board.Series(name, source).Duplicates(1, b.ReceivedAt)
		}
	}
}

// Quality reports on the quality of received events. Parameters: event, source, hours (24), and
// points=1 for hourly values.
func (p *Pipeline) Quality(c *api.Request) (report QualityReport, err error) {
	f := QualityFilter{Event: c.Arg("event"), Source: c.Arg("source"), Hours: 24, Points: c.Arg("points") == "1"}
	if text := c.Arg("hours"); text != "" {
		if f.Hours, err = strconv.Atoi(text); err != nil || f.Hours < 1 || f.Hours > QualityHours {
			return report, api.Fail(http.StatusBadRequest, "bad_hours", "hours must be a number from 1 to %d",
				QualityHours)
		}
	}
	return p.board.Report(f, c.Now), nil
}

// maxSharedUsers is how many shared userIds a response lists.
const maxSharedUsers = 100

// getQuality reports on the quality of events, and on userIds that many people seem to share.
func (p *Pipeline) getQuality(c *api.Request) (any, error) {
	report, err := p.Quality(c)
	if err != nil {
		return nil, err
	}
	shared := p.store.DB.SharedUsers()
	report.SharedUsers = append([]person.SharedUser{}, shared[:min(len(shared), maxSharedUsers)]...)
	return report, nil
}
