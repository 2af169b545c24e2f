package main

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemovingAnAdminThroughAFollowerFindsWhatTheyLeft(t *testing.T) {
	var deleted []string
	env, _ := console(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			deleted = append(deleted, r.URL.Path)
		}
		left := "" // until the follower has applied the removal
		if r.URL.Query().Get("consistency") == "linearizable" {
			left = `{"kind":"admin key","name":"own","path":"/api/keys/k","project":"app","creator":"a"}`
		}
		fmt.Fprintf(w, `{"members":[{"id":"a","email":"adam@shop.example"},{"id":"p","email":"puppet@shop.example","sponsors":["a"]}],"left_behind":[%s]}`, left)
	})
	var notes bytes.Buffer
	env.Stderr = &notes
	remove := memberRemoveCmd{Email: "adam@shop.example", Yes: true, revokeFlag: revokeFlag{Revoke: true}}
	require.NoError(t, remove.Run(t.Context(), env))
	require.Equal(t, []string{"/api/members/a", "/p/app/api/keys/k"}, deleted)
	require.Contains(t, notes.String(), "puppet@shop.example")
}
