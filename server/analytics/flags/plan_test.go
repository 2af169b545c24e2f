package flags

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/stat/distuv"
)

// TestAnExperimentShowsThePlannedChangeFourTimesOutOfFive invents experiments in which the variant changes the goal by as much as
// the plan says, and tests them.
func TestAnExperimentShowsThePlannedChangeFourTimesOutOfFive(t *testing.T) {
	const experiments = 4000
	for _, split := range [][]float64{{50, 50}, {80, 20}} {
		const rate = 0.12
		m := moments{users: 6000, rate: rate, mean: rate, variance: rate * (1 - rate)}
		change := *m.detectable(split)
		random := rand.New(rand.NewPCG(1, 2))
		sample := func(share, rate float64) (users, mean float64) {
			users = math.Round(m.users * share / 100)
			return users, distuv.Binomial{N: users, P: rate, Src: random}.Rand() / users
		}
		shown := 0
		for range experiments {
			n0, p0 := sample(split[0], rate)
			n1, p1 := sample(split[1], rate*(1+change))
			deviation := math.Sqrt(p0*(1-p0)/n0 + p1*(1-p1)/n1)
			if math.Abs(p1-p0)/deviation > distuv.UnitNormal.Quantile(1-falsePositives/2) {
				shown++
			}
		}
		// The plan takes the variance from before, and a higher rate has a slightly larger one.
		require.InDelta(t, 1-falseNegatives, float64(shown)/experiments, 0.05, "%v", split)
	}
}
