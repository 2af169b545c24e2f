package server

import "spoor/server/delivery/export"

// RouteRoles lists the routes as "METHOD PATH" with the kind of key that each needs.
func (s *Server) RouteRoles() map[string]string {
	roles := map[string]string{}
	for _, rt := range s.Routes() {
		roles[rt.Method+" "+rt.Path] = rt.Key.String()
		if rt.AnyOrigin {
			roles["OPTIONS "+rt.Path] = "open"
		}
	}
	return roles
}

// AuditActions returns the action of each route that the audit log records.
func (s *Server) AuditActions() map[string]string {
	actions := map[string]string{}
	for _, rt := range s.Routes() {
		if rt.Audit != "" {
			actions[rt.Method+" "+rt.Path] = rt.Audit
		}
	}
	return actions
}

// WithExporter returns the options with another source of exports.
func (o Options) WithExporter(e export.Exporter) Options {
	o.exporter = e
	return o
}
