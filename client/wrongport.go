package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/api/wire"
)

// wrongPortError means that an answer proves that a server's URL does not lead to the API. No
// outage explains such an answer, so waiting cannot help, and the request was not executed. The
// error matches ErrAnswer.
type wrongPortError string

func (e wrongPortError) Error() string { return string(e) }

// Is implements the interface of [errors.Is].
func (wrongPortError) Is(target error) bool { return target == ErrAnswer }

func isWrongPort(err error) bool {
	_, wrong := errors.AsType[wrongPortError](err)
	return wrong
}

// checkPort returns a wrongPortError if an answer comes from a remote signer, or from a TLS port
// to which this client has sent plain HTTP. Every other answer could be that of a gateway during an
// outage.
//
// Call it even if reading the body has failed. A TLS port does not read the rest of a long request,
// so its answer is followed by a reset of the connection.
func checkPort(target *url.URL, status int, body []byte) error {
	// Go's server, nginx and Apache each have their own text, but all name the protocol.
	expectsTLS := status == http.StatusBadRequest && bytes.Contains(body, []byte("HTTPS")) && !json.Valid(body)
	var advice wrongPortError
	switch {
	case status == http.StatusNotFound && isSignerFailure(status, body):
		advice = "this is the port of the remote signer: give the port of the API (the servers' --api-addr)"
	case expectsTLS && target.Scheme == schemeHTTP:
		advice = "this port uses TLS: write https:// instead of http://"
	default:
		return nil
	}
	return withServer(target, advice)
}

// isSignerFailure reports whether an error answer has the form that the remote signer and
// signer-proxy use. The cluster's header would not do: the proxy never sends it, and a gateway can
// keep it when it replaces the body of the API's error.
func isSignerFailure(status int, body []byte) bool {
	var failure wire.SignerFailure
	if json.Unmarshal(body, &failure) != nil {
		return false
	}
	return failure.Code == status && failure.Message != "" && failure.Message == failure.Error
}
