package signer

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/keysteward/keysteward/api/access"
)

// maxCachedBody is the size in bytes of the largest request body that [Server.parse] caches. Only
// requests with an execution payload or a long list of keys are larger.
const maxCachedBody = 64 << 10

// These estimates in bytes are charged to the caller's credential; see [access.Gate.Reserve].
const (
	// batchedMemory is the memory for the goroutine that handles one request of a batch.
	batchedMemory = 8 << 10
	// valueMemory is the memory for one parsed JSON value. Even a list element of two bytes can be
	// parsed into a whole struct.
	valueMemory = 128
)

// keyLength is the length of a public key in a JSON list.
const keyLength = 101

// readBody reads a body of at most limit bytes. It charges the memory for reading and parsing to
// the caller's credential before that memory is used. After a success, the caller must call release
// when it has answered the request.
func readBody(
	w http.ResponseWriter, r *http.Request, holder access.Holder, limit int64,
) (body []byte, release func(), err error) {
	body, releaseText, err := readText(http.MaxBytesReader(w, r.Body, limit), r.ContentLength, holder, limit)
	if err != nil {
		return nil, nil, err
	}
	releaseValues, err := holder.Reserve(valuesMemory(body))
	if err != nil {
		releaseText()
		return nil, nil, err
	}
	return body, func() {
		releaseValues()
		releaseText()
	}, nil
}

// readText reads a request body, and charges its memory to the caller's credential. A negative
// length means that the size is unknown. Such a body is charged as if it had limit bytes, unless it
// is small enough for [access.RequestMemory] to cover it.
func readText(
	from io.Reader, length int64, holder access.Holder, limit int64,
) (body []byte, release func(), err error) {
	const probe = access.RequestMemory / 2
	if length < 0 {
		body, err = io.ReadAll(io.LimitReader(from, probe))
		if err != nil {
			return nil, nil, fmt.Errorf("%w: %w", errBody, err)
		}
		if len(body) < probe {
			return body, func() {}, nil
		}
		from = io.MultiReader(bytes.NewReader(body), from)
		length = limit
	}
	release, err = holder.Reserve(access.BodyMemory(min(length, limit)))
	if err != nil {
		return nil, nil, err
	}
	body, err = io.ReadAll(from)
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("%w: %w", errBody, err)
	}
	return body, release, nil
}

// valuesMemory estimates the extra memory that parsing a JSON text needs. It assumes one value for
// each comma.
func valuesMemory(text []byte) int64 { return valueMemory * int64(bytes.Count(text, []byte(","))) }

// answerKeys sends body as JSON, and charges its memory to the caller's credential while sending.
// The argument keys is the number of public keys in body, from which the memory is estimated.
func answerKeys(w http.ResponseWriter, holder access.Holder, keys int, body any) error {
	release, err := holder.Reserve(access.AnswerMemory(int64(keys) * keyLength))
	if err != nil {
		return err
	}
	defer release()
	answerJSON(w, http.StatusOK, body)
	return nil
}
