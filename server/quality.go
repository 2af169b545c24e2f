package server

import (
	"spoor/engine/person"
	"spoor/server/core/api"
)

// maxSharedUsers is how many shared userIds a response lists.
const maxSharedUsers = 100

// quality reports on the quality of events, and on userIds that many people seem to share.
func (s *Server) quality(c *api.Request) (any, error) {
	report, err := s.governance.Quality(c)
	if err != nil {
		return nil, err
	}
	shared := s.back.Persons.SharedUsers()
	report.SharedUsers = append([]person.SharedUser{}, shared[:min(len(shared), maxSharedUsers)]...)
	return report, nil
}
