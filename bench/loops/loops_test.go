package loops

import (
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/bench/questions"
	"spoor/internal/workload"
)

// Each run of the benchmark compares the results with Spoor's. A loop whose question was renamed would never run.
func TestEachLoopAnswersAQuestion(t *testing.T) {
	table, err := Load(workload.Config{Events: 50_000, Seed: 3, Paths: true})
	require.NoError(t, err)
	answered := 0
	for _, q := range questions.All("") {
		if loop := ByQuestion[q.Name]; loop != nil {
			require.NotEmpty(t, loop(table), q.Name)
			answered++
		}
	}
	require.Len(t, ByQuestion, answered)
}
