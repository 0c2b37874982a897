// Package tracing connects work with the request that caused it: with spans
// (OpenTelemetry), exported by OTLP over HTTP if configured, and with the origins that
// controllers look up.
//
// The package imports no other package of this module. Code that creates spans takes a
// trace.Tracer of the OpenTelemetry API, which may be nil, and uses [Continue]. Spans
// contain route templates, kinds of commands, names of pods and clouds, public keys and
// request IDs, but never a body, token, query or secret.
package tracing
