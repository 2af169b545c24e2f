package archive

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/engine/objstore"
	"spoor/server/core/api"
)

// The Iceberg REST catalog lets other engines find the tables of the archive by the URL of this
// server. It is read-only, and has the namespace spoor. The files themselves are read from the
// place of the archive, with the reader's own credentials.
// See https://github.com/apache/iceberg/blob/main/open-api/rest-catalog-open-api.yaml.
const (
	icebergPath      = "/iceberg/v1/"
	icebergNamespace = "spoor"
	icebergTables    = icebergPath + "namespaces/" + icebergNamespace + "/tables"
)

type icebergConfig struct {
	Defaults  map[string]string `json:"defaults"`
	Overrides map[string]string `json:"overrides"`
	Endpoints []string          `json:"endpoints"`
}

func (a *routes) getIcebergConfig(*api.Request) (any, error) {
	return icebergConfig{
		Defaults: map[string]string{}, Overrides: map[string]string{},
		Endpoints: []string{
			"GET /v1/{prefix}/namespaces", "GET /v1/{prefix}/namespaces/{namespace}",
			"GET /v1/{prefix}/namespaces/{namespace}/tables", "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
		},
	}, nil
}

func (a *routes) getIcebergNamespaces(r *api.Request) (any, error) {
	namespaces := [][]string{{icebergNamespace}}
	if r.Arg("parent") != "" {
		namespaces = [][]string{} // it has no namespaces inside
	}
	return map[string]any{"namespaces": namespaces}, nil
}

func (a *routes) getIcebergNamespace(*api.Request) (any, error) {
	return map[string]any{"namespace": []string{icebergNamespace}, "properties": map[string]string{}}, nil
}

type icebergIdentifier struct {
	Namespace []string `json:"namespace"`
	Name      string   `json:"name"`
}

func (a *routes) getIcebergTables(*api.Request) (any, error) {
	var tables []icebergIdentifier
	for _, name := range Tables() {
		tables = append(tables, icebergIdentifier{[]string{icebergNamespace}, name})
	}
	return map[string]any{"identifiers": tables}, nil
}

type icebergLoaded struct {
	Location string            `json:"metadata-location"`
	Metadata json.RawMessage   `json:"metadata"`
	Config   map[string]string `json:"config"`
}

func (a *routes) getIcebergTable(r *api.Request) (any, error) {
	if a.archive == nil {
		return nil, ErrNone(fasthttp.StatusNotFound)
	}
	if !slices.Contains(Tables(), r.Name) {
		return nil, api.Fail(fasthttp.StatusNotFound, "not_found", "there is no such table; use one of %s", strings.Join(Tables(), ", "))
	}
	location, metadata, err := a.archive.Table(r.Reading, r.Name)
	if errors.Is(err, objstore.ErrMissing) {
		return nil, api.Fail(fasthttp.StatusNotFound, "no_table", "the archive has no events yet; the first day is written some hours after it ends")
	}
	if err != nil {
		return nil, err
	}
	return icebergLoaded{location, metadata, map[string]string{}}, nil
}
