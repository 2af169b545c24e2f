package governance

import (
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

// getQuality reports on the quality of received events, and on userIds that many persons seem to share. Parameters: event, source,
// hours (24), and points=1 for hourly values.
func (p *Pipeline) getQuality(c *api.Request) (any, error) {
	hours, err := api.ReadCount("hours", c.Arg("hours"), 24, QualityHours, "bad_hours")
	if err != nil {
		return nil, err
	}
	report := p.board.Report(QualityFilter{Event: c.Arg("event"), Source: c.Arg("source"), Hours: hours, Points: c.Arg("points") == "1"}, c.Now)
	shared := p.SharedUsers()
	report.SharedUsers = append([]person.SharedUser{}, shared[:min(len(shared), maxSharedUsers)]...)
	report.Quotas = p.quotaUses(c.Arg("source"))
	return report, nil
}

// SharedUsers returns the userIds that have too many devices to link more.
func (p *Pipeline) SharedUsers() []person.SharedUser { return p.store.DB.SharedUsers(p.store.Guard()) }

// maxSharedUsers is how many shared userIds a response lists.
const maxSharedUsers = 100
