package signer

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/keysteward/keysteward/api/access"
)

// smallBody is a length in bytes that only requests with an execution payload, and long lists of keys, exceed.
const smallBody = 64 << 10

// These estimates in bytes are charged to the caller's credential; see [access.Gate.Reserve].
const (
	// batchedMemory is for the goroutine of one request in a batch.
	batchedMemory = 8 << 10
	// valueMemory is for one parsed JSON value. In a list, two bytes of text can become a struct.
	valueMemory = 128
)

// keyLength is the length of a public key in a JSON list.
const keyLength = 101

// readBody reads a body of at most limit bytes. It charges the memory for reading and parsing to the caller's credential before
// that memory is used. After a success, the caller must call release when it has answered the request.
func readBody(w http.ResponseWriter, r *http.Request, holder access.Holder, limit int64) (body []byte, release func(), err error) {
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

// readText reads a body whose length is negative if it is unknown. Such a body is charged as one of the maximum length, unless it
// ends within the memory that every request is charged.
func readText(from io.Reader, length int64, holder access.Holder, limit int64) (body []byte, release func(), err error) {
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

// valuesMemory estimates the memory for the values of a JSON text, beyond their length.
func valuesMemory(text []byte) int64 { return valueMemory * int64(bytes.Count(text, []byte(","))) }

// answerKeys sends an answer that lists this many keys, and charges it to the caller's credential meanwhile.
func answerKeys(w http.ResponseWriter, holder access.Holder, keys int, body any) error {
	release, err := holder.Reserve(access.AnswerMemory(int64(keys) * keyLength))
	if err != nil {
		return err
	}
	defer release()
	answerJSON(w, http.StatusOK, body)
	return nil
}
