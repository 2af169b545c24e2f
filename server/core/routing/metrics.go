package routing

import (
	"spoor/cluster/replicacheck"
	"spoor/server/core/api"
)

// Gauges returns the metrics of the cluster. docs/reference/metrics.md describes them.
func Gauges(c Cluster) map[string]func() float64 {
	replicas := func() replicacheck.Counts {
		if checked, ok := c.(interface{ Replicas() replicacheck.Counts }); ok {
			return checked.Replicas()
		}
		return replicacheck.Counts{}
	}
	return map[string]func() float64{
		"spoor_cluster_comparisons":        func() float64 { return float64(replicas().Rounds) },
		"spoor_cluster_different_replicas": func() float64 { return float64(replicas().Different) },
		"spoor_cluster_repairs":            func() float64 { return float64(replicas().Repairs) },

		"spoor_cluster_is_leader":  func() float64 { return api.GaugeOf(c.IsLeader()) },
		"spoor_cluster_has_leader": func() float64 { id, _ := c.Leader(); return api.GaugeOf(id != "") },
		"spoor_cluster_leader_silent_seconds": func() float64 {
			age, _ := c.LastContact()
			return age.Seconds()
		},

		// The leader counts the other members; on other nodes these are 0.
		"spoor_cluster_unreachable_nodes": func() float64 { return float64(c.Counts().Unreachable) },
		"spoor_cluster_stalled_nodes":     func() float64 { return float64(c.Counts().Stalled) },
		"spoor_cluster_max_lag_entries":   func() float64 { return float64(c.Counts().MaxLag) },
	}
}
