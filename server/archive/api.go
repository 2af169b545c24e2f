package archive

import (
	"maps"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// routes reports on an archive.
type routes struct {
	env     *platform.Env
	archive *Archive // nil if there is none
}

// Register adds the status of the archive and its Iceberg catalog to a server. t is nil if it has no archive.
func Register(env *platform.Env, t *Archive) {
	a := &routes{env: env, archive: t}
	if t != nil {
		env.HTTP.AddGauges(a.archiveGauges())
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/raw", Name: "raw", Key: auth.Read, HTTP: a.getRaw},
		{Method: "GET", Path: icebergPath + "config", Name: "iceberg_config", Key: auth.Read, JSON: a.getIcebergConfig},
		{Method: "GET", Path: icebergPath + "namespaces", Name: "iceberg_namespaces", Key: auth.Read, JSON: a.getIcebergNamespaces},
		{Method: "GET", Path: icebergPath + "namespaces/" + icebergNamespace, Name: "iceberg_namespace", Key: auth.Read, JSON: a.getIcebergNamespace},
		{Method: "GET", Path: icebergTables, Name: "iceberg_tables", Key: auth.Read, JSON: a.getIcebergTables},
		{Method: "GET", Path: icebergTables + "/*", Name: "iceberg_table", Key: auth.Read, JSON: a.getIcebergTable},
	})
}

// ErrNone returns the response of a server without an archive to a request that needs one.
func ErrNone(status int) error {
	return api.Fail(status, "no_raw_tier", "this server has no Parquet archive; start it with --archive PLACE")
}

func (a *routes) getRaw(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if a.archive == nil {
		return ErrNone(fasthttp.StatusNotFound)
	}
	return httpd.RespondJSON(ctx, struct {
		Status
		Local engine.OffloadStatus `json:"local"`
	}{a.archive.Status(), a.env.Store.DB.OffloadStatus()})
}

// archiveGauges are the metrics of the Parquet archive and of segments in object storage.
func (a *routes) archiveGauges() map[string]func() float64 {
	archive := a.archive
	gauges := map[string]func() float64{
		"spoor_raw_files":       func() float64 { return float64(archive.Status().Files) },
		"spoor_raw_events":      func() float64 { return float64(archive.Status().Events) },
		"spoor_raw_bytes":       func() float64 { return float64(archive.Status().Bytes) },
		"spoor_raw_failures":    func() float64 { return float64(archive.Status().Failures) },
		"spoor_raw_lag_seconds": func() float64 { return archive.Status().Lag },
		"spoor_raw_erasing":     func() float64 { return api.GaugeOf(archive.Status().Pending) },
	}
	cached := &cachedOffloadStatus{read: a.env.Store.DB.OffloadStatus}
	offload := func(value func(engine.OffloadStatus) float64) func() float64 {
		return func() float64 { return value(cached.get()) }
	}
	maps.Copy(gauges, map[string]func() float64{
		"spoor_cold_files":                 offload(func(c engine.OffloadStatus) float64 { return float64(c.Files) }),
		"spoor_cold_bytes":                 offload(func(c engine.OffloadStatus) float64 { return float64(c.Bytes) }),
		"spoor_cold_stub_bytes":            offload(func(c engine.OffloadStatus) float64 { return float64(c.StubBytes) }),
		"spoor_cold_erasing_files":         offload(func(c engine.OffloadStatus) float64 { return float64(c.Waiting) }),
		"spoor_cold_failed_rounds":         offload(func(c engine.OffloadStatus) float64 { return float64(c.FailedRounds) }),
		"spoor_cold_away":                  offload(func(c engine.OffloadStatus) float64 { return api.GaugeOf(c.Away != "") }),
		"spoor_cold_cache_bytes":           offload(func(c engine.OffloadStatus) float64 { return float64(c.CacheBytes) }),
		"spoor_cold_cache_hits_total":      offload(func(c engine.OffloadStatus) float64 { return float64(c.Hits) }),
		"spoor_cold_cache_misses_total":    offload(func(c engine.OffloadStatus) float64 { return float64(c.Misses) }),
		"spoor_cold_read_bytes_total":      offload(func(c engine.OffloadStatus) float64 { return float64(c.ReadBytes) }),
		"spoor_cold_written_bytes_total":   offload(func(c engine.OffloadStatus) float64 { return float64(c.WriteBytes) }),
		"spoor_cold_requests_total":        offload(func(c engine.OffloadStatus) float64 { return float64(c.Requests) }),
		"spoor_cold_request_errors_total":  offload(func(c engine.OffloadStatus) float64 { return float64(c.Failures) }),
		"spoor_cold_request_seconds_total": offload(func(c engine.OffloadStatus) float64 { return c.RequestTime.Seconds() }),
	})
	return gauges
}

// cachedOffloadStatus reads the status once for all gauges of a scrape.
type cachedOffloadStatus struct {
	read func() engine.OffloadStatus

	mu     sync.Mutex
	at     time.Time
	status engine.OffloadStatus
}

func (c *cachedOffloadStatus) get() engine.OffloadStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > time.Second {
		c.status = c.read()
		c.at = time.Now()
	}
	return c.status
}
