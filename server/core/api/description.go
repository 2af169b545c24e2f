package api

import _ "embed"

// YAML describes the HTTP API in OpenAPI 3.1. Tests compare it with the routes and with every response.
//
//go:embed openapi.yaml
var YAML []byte
