package routing

import (
	"errors"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/cluster/membership"
	"spoor/cluster/replicacheck"
	"spoor/server/core/api"
)

// API has the handlers that show and change the cluster.
type API struct{ cluster Cluster }

// NewAPI returns the API of a cluster.
func NewAPI(c Cluster) *API { return &API{c} }

// Get returns the state of all members.
func (a *API) Get(r *api.Request) (any, error) { return a.cluster.Survey(r.Reading), nil }

// Join adds a member. Without an admin key (trusted), the request needs a join token.
func (a *API) Join(r *api.Request, trusted bool) (any, error) {
	var request membership.JoinRequest
	if err := json.Unmarshal(r.Body, &request); err != nil { // unknown members are fine: the node may be newer
		return nil, api.Fail(http.StatusBadRequest, "bad_request", "the body is not a valid request to join: %.200s",
			err)
	}
	response, err := a.cluster.Join(r.Context, request, trusted)
	return response, memberFailure(err)
}

// Remove removes a member.
func (a *API) Remove(r *api.Request) (any, error) {
	if err := a.cluster.Remove(r.Context, r.Name, r.Arg("force") == "1"); err != nil {
		return nil, memberFailure(err)
	}
	return map[string]string{"removed": r.Name}, nil
}

// Promote gives a member a vote, as soon as it has caught up.
func (a *API) Promote(r *api.Request) (any, error) {
	now, err := a.cluster.Promote(r.Context, r.Name)
	if err != nil {
		return nil, memberFailure(err)
	}
	return map[string]any{"node": r.Name, "voter": now}, nil
}

// Demote removes the vote of a member.
func (a *API) Demote(r *api.Request) (any, error) {
	if err := a.cluster.Demote(r.Context, r.Name); err != nil {
		return nil, memberFailure(err)
	}
	return map[string]any{"node": r.Name, "voter": false}, nil
}

// Transfer makes another node the leader: {"to":"n2"}, or by default the one that is furthest.
func (a *API) Transfer(r *api.Request) (any, error) {
	var request struct {
		To string `json:"to"`
	}
	if err := readOptional(r.Body, &request); err != nil {
		return nil, err
	}
	if err := a.cluster.Transfer(r.Context, request.To); err != nil {
		return nil, memberFailure(err)
	}
	return map[string]bool{"transferred": true}, nil
}

// Verifier runs replica consistency checks.
type Verifier interface {
	// Verify returns the report of the last check, and starts another one if begin is set. Only the leader can.
	Verify(begin bool) (replicacheck.Report, error)
}

// Verify starts a replica consistency check, unless begin=0, and returns the last report.
func (a *API) Verify(r *api.Request) (any, error) {
	v, ok := a.cluster.(Verifier)
	if !ok {
		return nil, memberFailure(errSingleNode)
	}
	report, err := v.Verify(r.Arg("begin") != "0")
	return report, memberFailure(err)
}

// Token creates a token with which one node can join. {"seconds":3600} limits its life.
func (a *API) Token(r *api.Request) (any, error) {
	const maxSeconds = int(membership.MaxTokenLife / time.Second)
	request := struct {
		Seconds int `json:"seconds"`
	}{int(membership.DefaultTokenLife / time.Second)}
	if err := readOptional(r.Body, &request); err != nil {
		return nil, err
	}
	seconds := min(max(request.Seconds, 0), maxSeconds+1) // NewToken refuses what is out of range
	token, err := a.cluster.NewToken(r.Context, time.Duration(seconds)*time.Second)
	return token, memberFailure(err)
}

// readOptional decodes a body, unless it is empty.
func readOptional(body []byte, into any) error {
	return api.DecodeOptional(body, into, "bad_request", "the body is not the expected JSON object")
}

// memberFailure returns the response to an error of Members.
func memberFailure(err error) error {
	for _, known := range []struct {
		err    error
		status int
		code   string
	}{
		{membership.ErrRefused, http.StatusConflict, "refused"},
		{membership.ErrUnknown, http.StatusNotFound, "unknown_node"},
		{membership.ErrToken, http.StatusForbidden, "bad_token"},
		{membership.ErrInvalid, http.StatusBadRequest, "bad_request"},
	} {
		if errors.Is(err, known.err) {
			return api.Fail(known.status, known.code, "%v", err)
		}
	}
	return Failure(err)
}
