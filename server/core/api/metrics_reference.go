package api

import "strings"

// EscapeLabel escapes the value of a label in Prometheus's text format.
func EscapeLabel(value string) string { return labelEscapes.Replace(value) }

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// GaugeOf returns 1 for true, and 0 for false.
func GaugeOf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// DocumentedMetric describes one name of GET /metrics.
type DocumentedMetric struct {
	Name   string
	Type   string // counter, gauge or histogram
	Labels string // names, separated by commas
	Help   string
	Alert  string // when somebody should look; empty for metrics that explain others
}

// MetricGroup holds the metrics of one part of the server.
type MetricGroup struct {
	Title   string
	Metrics []DocumentedMetric
}

// DocumentedMetrics lists everything that GET /metrics returns, except for the Go runtime's
// own go_* and process_* metrics.
var DocumentedMetrics = []MetricGroup{
	{"Health", []DocumentedMetric{
		{Name: "spoor_ready", Type: "gauge", Help: "1 if the node serves reads and writes.", Alert: "0 for 1 minute"},
		{Name: "spoor_applied_index", Type: "gauge", Help: "Last log entry that this node applied."},
		{
			Name: "spoor_commit_index", Type: "gauge", Help: "Last log entry that a majority has stored.",
			Alert: "Ahead of `spoor_applied_index` for 1 minute",
		},
		{Name: "spoor_durable_index", Type: "gauge", Help: "Last log entry whose events are all in segment files."},
	}},
	{"Events", []DocumentedMetric{
		{
			Name: "spoor_events_accepted_total", Type: "counter", Help: "Events stored.",
			Alert: "No increase for longer than usual",
		},
		{Name: "spoor_events_duplicate_total", Type: "counter", Help: "Events that were already stored."},
		{
			Name: "spoor_events_rejected_total", Type: "counter", Labels: "code",
			Help: "Events rejected, by [error code](errors.md).", Alert: "An unfamiliar code",
		},
		{
			Name: "spoor_events_late_total", Type: "counter", Labels: "age",
			Help: "Events that arrived late, by how late: more than `1h`, `1d`, `7d`, `30d`, or `older`.",
		},
		{Name: "spoor_events_too_late_total", Type: "counter", Help: "Events later than `--allowed-lateness`."},
		{
			Name: "spoor_events_future_total", Type: "counter",
			Help:  "Events dated more than 5 minutes after their arrival.",
			Alert: "Sudden increase: a client's clock is wrong",
		},
		{
			Name: "spoor_collector_waiting", Type: "gauge", Help: "Requests waiting for the log.",
			Alert: "Above 1,000 for 1 minute",
		},
	}},
	{"Collectors", []DocumentedMetric{
		{
			Name: "spoor_kafka_away", Type: "gauge", Help: "1 while a collector keeps events on disk, because Kafka does not take them.",
			Alert: "1 for 5 minutes",
		},
		{
			Name: "spoor_kafka_buffer_bytes", Type: "gauge", Help: "Events on disk that wait for Kafka. They are lost with the disk.",
			Alert: "Above half of the limit: at the limit, clients get 503",
		},
		{Name: "spoor_kafka_buffer_bytes_limit", Type: "gauge", Help: "Limit of the same, see `--buffer`."},
	}},
	{"Alerts", []DocumentedMetric{
		{Name: "spoor_alert_firing", Type: "gauge", Labels: "alert", Help: "1 while the alert fires. Only on the leader, as is the next one."},
		{Name: "spoor_alert_value", Type: "gauge", Labels: "alert", Help: "Latest value of the alert's query; with groups, one for each, with the label group. Use it to alert, or to draw charts, in the tools that you have."},
	}},
	{"Destinations", []DocumentedMetric{
		{
			Name: "spoor_destination_lag_seconds", Type: "gauge", Labels: "destination",
			Help: "Age of the oldest event that still has to be sent. Only on the leader, as are the next two.", Alert: "Above 600 for 10 minutes",
		},
		{Name: "spoor_destination_delivered_total", Type: "counter", Labels: "destination", Help: "Events that arrived."},
		{Name: "spoor_destination_failed_total", Type: "counter", Labels: "destination", Help: "Events that the destination refused."},
	}},
	{"Live metrics", []DocumentedMetric{
		{Name: "spoor_remote_write_samples_total", Type: "counter", Help: "Values of live metrics that --remote-write has sent. Only on the leader, as are the next two."},
		{Name: "spoor_remote_write_rejected_total", Type: "counter", Help: "Values that the receiver refused, such as those that are too old for it."},
		{Name: "spoor_remote_write_lag_seconds", Type: "gauge", Help: "Age of the oldest final window that has not arrived.", Alert: "Above 300 for 5 minutes"},
	}},
	{"Data quality", []DocumentedMetric{
		{
			Name: "spoor_schema_violating_events_total", Type: "counter", Help: "Events that violated their schema.",
			Alert: "Sudden increase after an application release",
		},
		{Name: "spoor_events_redacted_total", Type: "counter", Help: "Events from which personal data was removed."},
		{Name: "spoor_dead_letters", Type: "gauge", Help: "Dead letters stored.", Alert: "Keeps rising"},
		{Name: "spoor_dead_letter_bytes", Type: "gauge", Help: "Size of the dead letters, in bytes."},
		{
			Name: "spoor_events_repaired_total", Type: "counter", Labels: "kind",
			Help: "Events stored with a repaired value, by what was wrong, such as `not_a_number` or `invalid_utf8`.",
		},
		{Name: "spoor_placeholder_ids_total", Type: "counter", Help: "Ids such as `undefined` that were ignored because they identify nobody."},
		{
			Name: "spoor_shared_user_ids", Type: "gauge",
			Help:  "userIds with more than 100 devices, which probably stand for many people and link no more devices.",
			Alert: "Above 0: see `spoor quality`, and use `spoor person unlink` or `sharedAccounts` in the policy",
		},
		{
			Name: "spoor_person_limit_used_ratio", Type: "gauge",
			Help:  "Share of the limit of 134,217,728 persons that is used up. At 1, events of new persons are rejected.",
			Alert: "Above 0.5: plan another project",
		},
		{Name: "spoor_dead_letters_total", Type: "counter", Help: "Events that became dead letters."},
		{
			Name: "spoor_consent_dropped_total", Type: "counter",
			Help: "Events and identify calls dropped because the person did not consent.",
		},
		{
			Name: "spoor_consent_stripped_total", Type: "counter",
			Help: "Events and identify calls stored without the fields that the person did not consent to.",
		},
	}},
	{"HTTP", []DocumentedMetric{
		{
			Name: "spoor_compat_unknown_paths_total", Type: "counter", Labels: "product",
			Help:  "Requests of other products' SDKs for paths that Spoor doesn't serve. The log names the paths.",
			Alert: "Rises after an update of an SDK",
		},
		{
			Name: "spoor_http_requests_total", Type: "counter", Labels: "route, status",
			Help: "Requests, by route and status class (`2xx`, `4xx`, ...).", Alert: "`5xx` above 1 %",
		},
		{
			Name: "spoor_http_request_seconds", Type: "histogram", Labels: "route", Help: "Request duration in seconds.",
			Alert: "p99 above your target",
		},
		{
			Name: "spoor_http_overloaded_total", Type: "counter",
			Help:  "Requests refused after they waited 2 seconds for memory or a slot.",
			Alert: "Increases for 1 minute",
		},
		{
			Name: "spoor_http_rate_limited_total", Type: "counter",
			Help: "Requests refused because their key exceeded its rate.",
		},
		{Name: "spoor_http_bad_requests_total", Type: "counter", Help: "Requests that were not valid HTTP."},
		{Name: "spoor_http_connections", Type: "gauge", Help: "Open connections.", Alert: "Above 80 % of the limit"},
		{Name: "spoor_http_connections_limit", Type: "gauge", Help: "Maximum number of open connections."},
		{Name: "spoor_live_clients", Type: "gauge", Help: "Clients that listen to live events."},
		{Name: "spoor_http_connections_refused_total", Type: "counter", Help: "Connections refused beyond that limit."},
		{
			Name: "spoor_tls_failed_handshakes_total", Type: "counter",
			Help: "Connections that ended before TLS was set up: clients that do not trust the certificate, or use plain HTTP.",
		},
		{
			Name: "spoor_certificate_expiry_timestamp_seconds", Type: "gauge", Labels: "use",
			Help:  "When the certificate for `clients` or other `nodes` expires, in seconds since 1970; 0 if there is none yet.",
			Alert: "Less than 7 days ahead",
		},
		{
			Name: "spoor_requests_waiting", Type: "gauge", Help: "Requests waiting for memory or a slot.",
			Alert: "Above 1,000 for 1 minute",
		},
		{
			Name: "spoor_body_bytes", Type: "gauge", Help: "Request bodies in memory, in bytes.",
			Alert: "Above 80 % of the limit for 1 minute",
		},
		{Name: "spoor_body_bytes_limit", Type: "gauge", Help: "Memory for request bodies, in bytes."},
		{Name: "spoor_log_room_bytes", Type: "gauge", Help: "Events between the request and the log, in bytes."},
	}},
	{"Queries", []DocumentedMetric{
		{Name: "spoor_queries_total", Type: "counter", Help: "Queries received."},
		{Name: "spoor_queries_running", Type: "gauge", Help: "Queries running now."},
		{Name: "spoor_queries_waiting", Type: "gauge", Help: "Queries waiting for a slot."},
		{
			Name: "spoor_queries_refused_total", Type: "counter", Help: "Queries refused because too many were running.",
			Alert: "Increases",
		},
		{Name: "spoor_exports_running", Type: "gauge", Help: "Exports streaming now."},
	}},
	{"Log", []DocumentedMetric{
		{Name: "spoor_log_entries_total", Type: "counter", Help: "Log entries that this node proposed."},
		{Name: "spoor_log_entry_rows_total", Type: "counter", Help: "Events in those entries."},
		{Name: "spoor_log_failures_total", Type: "counter", Help: "Entries that failed.", Alert: "Increases"},
	}},
	{"Audit log", []DocumentedMetric{
		{
			Name: "spoor_audit_waiting", Type: "gauge", Help: "Records that are not stored yet.",
			Alert: "Above 0 for 1 minute",
		},
		{
			Name: "spoor_audit_copy_lag", Type: "gauge",
			Help:  "Records that `--audit-file` or `--audit-syslog` does not have yet.",
			Alert: "Above 0 for 5 minutes",
		},
		{
			Name: "spoor_audit_copy_missed_total", Type: "counter", Help: "Records that expired before they were copied.",
			Alert: "Any increase",
		},
	}},
	{"Cluster", []DocumentedMetric{
		{
			Name: "spoor_cluster_has_leader", Type: "gauge", Help: "1 if this node knows the leader.",
			Alert: "0 for 15 seconds",
		},
		{Name: "spoor_cluster_is_leader", Type: "gauge", Help: "1 if this node is the leader."},
		{
			Name: "spoor_cluster_term", Type: "gauge", Help: "Raft term. It rises with every election.",
			Alert: "Rises more than 3 times in 10 minutes",
		},
		{
			Name: "spoor_cluster_members", Type: "gauge", Help: "Members, with and without a vote.",
			Alert: "Not the number that you run",
		},
		{
			Name: "spoor_cluster_unreachable_nodes", Type: "gauge",
			Help: "Members that do not respond. Reported by the leader.", Alert: "Above 0 for 1 minute",
		},
		{
			Name: "spoor_cluster_stalled_nodes", Type: "gauge",
			Help:  "Members whose log has not moved for 10 seconds. Reported by the leader.",
			Alert: "Above 0 for 1 minute",
		},
		{
			Name: "spoor_cluster_max_lag_entries", Type: "gauge",
			Help:  "Entries that the slowest member has yet to apply. Reported by the leader.",
			Alert: "Rises for 5 minutes",
		},
		{
			Name: "spoor_cluster_leader_silent_seconds", Type: "gauge",
			Help: "Seconds since this node heard from the leader.", Alert: "Above 5",
		},
		{Name: "spoor_cluster_comparisons", Type: "gauge", Help: "Replica consistency checks that this node led."},
		{
			Name: "spoor_cluster_different_replicas", Type: "gauge",
			Help:  "Replicas that were found to differ or to be damaged.",
			Alert: "Any increase: check that machine's memory and disk",
		},
		{Name: "spoor_cluster_repairs", Type: "gauge", Help: "Replicas that were rebuilt from a healthy node."},
		{
			Name: "spoor_forwarded_requests_total", Type: "counter", Labels: "result",
			Help:  "Requests forwarded to the leader: `answered`, `unknown` or `no_leader`.",
			Alert: "`unknown` or `no_leader` increases for 1 minute",
		},
	}},
	{"Parquet archive", []DocumentedMetric{
		{
			Name: "spoor_raw_failures", Type: "gauge", Help: "Archive runs that failed since the last successful one.",
			Alert: "Above 0 for 15 minutes",
		},
		{
			Name: "spoor_raw_lag_seconds", Type: "gauge", Help: "Seconds since the archive had all events. 0 on nodes that do not write it.",
			Alert: "Above twice `--archive-interval` for 30 minutes",
		},
		{
			Name: "spoor_raw_erasing", Type: "gauge", Help: "1 while the archive still holds deleted data.",
			Alert: "1 for longer than `--erase-within`",
		},
		{Name: "spoor_raw_events", Type: "gauge", Help: "Events in the archive."},
		{Name: "spoor_raw_files", Type: "gauge", Help: "Event files in the archive."},
		{Name: "spoor_raw_bytes", Type: "gauge", Help: "Size of those files, in bytes."},
	}},
	{"Segments in object storage", []DocumentedMetric{
		{
			Name: "spoor_cold_away", Type: "gauge", Help: "1 if the last read from object storage failed.",
			Alert: "1 for 15 minutes",
		},
		{
			Name: "spoor_cold_failed_rounds", Type: "gauge",
			Help: "Offload runs that failed since the last successful one.", Alert: "Above 0 for 15 minutes",
		},
		{
			Name: "spoor_cold_erasing_files", Type: "gauge", Help: "Offloaded segments that still hold deleted data.",
			Alert: "Above 0 for half of `--erase-within`",
		},
		{Name: "spoor_cold_files", Type: "gauge", Help: "Offloaded segments."},
		{Name: "spoor_cold_bytes", Type: "gauge", Help: "Size of those segments in object storage, in bytes."},
		{Name: "spoor_cold_stub_bytes", Type: "gauge", Help: "Size of their placeholders on the local disk, in bytes."},
		{Name: "spoor_cold_cache_bytes", Type: "gauge", Help: "Size of the block cache on the local disk, in bytes."},
		{Name: "spoor_cold_cache_hits_total", Type: "gauge", Help: "Blocks found in the cache."},
		{
			Name: "spoor_cold_cache_misses_total", Type: "gauge", Help: "Blocks read from object storage.",
			Alert: "Rises with every query: raise `--cold-cache`",
		},
		{Name: "spoor_cold_requests_total", Type: "gauge", Help: "Reads from object storage."},
		{Name: "spoor_cold_request_errors_total", Type: "gauge", Help: "Reads that failed."},
		{
			Name: "spoor_cold_request_seconds_total", Type: "gauge", Help: "Total duration of those reads, in seconds.",
			Alert: "Above 1 second a read",
		},
		{Name: "spoor_cold_read_bytes_total", Type: "gauge", Help: "Bytes read from object storage."},
		{Name: "spoor_cold_written_bytes_total", Type: "gauge", Help: "Bytes written to object storage."},
	}},
}
