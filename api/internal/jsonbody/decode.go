package jsonbody

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	kjson "sigs.k8s.io/json"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/textfile"
)

// Decode reads a body of type T.
func Decode[T any](data []byte) (*T, error) {
	data = Unmarked(data)
	body := new(T)
	strictErrs, err := kjson.UnmarshalStrict(data, body)
	if err != nil {
		if err := checkWellFormed(data, problem.MalformedBody); err != nil {
			return nil, err
		}
	}
	switch _, isBadBase64 := errors.AsType[base64.CorruptInputError](err); {
	case bytes.TrimSpace(data)[0] != '{':
		return nil, problem.New(problem.MalformedBody, "expected a JSON object")
	case isBadBase64:
		return nil, problem.BadField(invalidBase64Path(data, body), "not base64 (RFC 4648, section 4, with padding)")
	case err != nil:
		return nil, fieldTypeProblem(err)
	case len(strictErrs) > 0:
		return nil, fieldNameProblem(strictErrs[0])
	}
	return body, nil
}

func fieldNameProblem(err error) error {
	field, ok := errors.AsType[kjson.FieldError](err)
	switch {
	case !ok:
		return problem.New(problem.MalformedBody, "unexpected body")
	case strings.HasPrefix(err.Error(), "duplicate"):
		return problem.BadField(problem.QuoteName(field.FieldPath()), "duplicate")
	}
	return problem.BadField(problem.QuoteName(field.FieldPath()), "unknown field")
}

// invalidBase64Path returns the path of the field that has invalid base64, because the decoder's
// error does not include the path. It finds the field by looking for a value that is a string in
// data but null in the decoded body.
func invalidBase64Path(data []byte, body any) string {
	var given, got map[string]json.RawMessage
	decoded, err := json.Marshal(body)
	if err != nil || json.Unmarshal(data, &given) != nil || json.Unmarshal(decoded, &got) != nil {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if string(got[name]) == "null" && bytes.HasPrefix(given[name], []byte(`"`)) {
			return name
		}
		if inner := invalidBase64Path(given[name], got[name]); inner != "" {
			return name + "." + inner
		}
	}
	return ""
}

// Unmarked converts a file that was saved with a byte-order mark to plain UTF-8 (RFC 8259, section
// 8.1). Other data is returned as it is.
func Unmarked(data []byte) []byte {
	if textfile.HasMark(data) {
		if text, err := textfile.Document(data); err == nil {
			return text
		}
	}
	return data
}

// EmptyBody returns the problem for a request without a body.
func EmptyBody() error {
	return problem.New(problem.MalformedBody, "empty body: expected a JSON object")
}

// checkWellFormed returns a problem of the given kind unless data is exactly one JSON value.
func checkWellFormed(data []byte, kind problem.Kind) error {
	if len(bytes.TrimSpace(data)) == 0 {
		return EmptyBody()
	}
	d := json.NewDecoder(bytes.NewReader(data))
	err := d.Decode(new(json.RawMessage))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return problem.New(kind, "incomplete JSON")
	}
	if err != nil {
		return problem.New(kind, "%v", textfile.JSONError(err, data))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return problem.New(kind, "unexpected data after the JSON object")
	}
	return nil
}

// fieldTypeProblem converts a decoding error to a problem. The JSON must already be known to be
// syntactically valid.
func fieldTypeProblem(err error) error {
	var wrong *json.UnmarshalTypeError
	if !errors.As(err, &wrong) {
		return problem.New(problem.MalformedBody, "unexpected body: %v", textfile.JSONError(err, nil))
	}
	// The decoder's field path includes the Go names of embedded structs, which must be removed.
	// They start with a capital letter, and the API's field names never do.
	path := slices.DeleteFunc(strings.Split(wrong.Field, "."), func(name string) bool {
		return name != "" && name[0] >= 'A' && name[0] <= 'Z'
	})
	want := wrong.Type.String()
	switch wrong.Type.Kind() { //nolint:exhaustive // other kinds have clear names
	case reflect.Int, reflect.Int64:
		want = "an integer"
	case reflect.String:
		want = "a string"
	case reflect.Slice:
		want = "an array"
		if wrong.Type == reflect.TypeFor[[]byte]() {
			want = "a string"
		}
	case reflect.Struct:
		want = "an object"
	}
	kind := wrong.Value
	if len(kind) > len("number -1234567.89") {
		// A longer number is not quoted, because it could be a secret.
		kind = "number"
	}
	return problem.BadField(strings.Join(path, "."), "unexpected %s: expected %s", kind, want)
}
