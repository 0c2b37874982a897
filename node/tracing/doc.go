// Package tracing connects work with the request that caused it. It creates OpenTelemetry spans,
// and exports them with OTLP over HTTP if that is configured. [Origins] lets controllers find the
// request behind their work.
//
// Code that creates spans takes a trace.Tracer of the OpenTelemetry API, which may be nil, and uses
// [Continue]. Spans contain route templates, kinds of commands, names of pods and clouds, public
// keys and request IDs, but never a body, token, query or secret.
package tracing
