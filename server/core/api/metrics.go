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
